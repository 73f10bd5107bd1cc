// Package locals3 runs a real S3 server on loopback, behind a relay that injects outages, errors and delay.
package locals3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"time"

	"sekali/internal/blob"
	"sekali/internal/blob/bucket"
	"sekali/internal/blob/s3"
	"sekali/internal/clock"
	"sekali/internal/localcluster"
	"sekali/internal/testkit/porttest"
	"sekali/internal/vfs"
)

const (
	// URL names the server's bucket.
	URL = "s3://" + bucketName
	// Credentials is the content of a credentials file that the server accepts.
	Credentials = "AWS_ACCESS_KEY_ID=" + key + "\nAWS_SECRET_ACCESS_KEY=" + secret + "\n"

	bucketName, key, secret = "ledger", "testkey", "testsecret"
)

// Server is rclone or MinIO with one bucket.
type Server struct {
	Direct, Relayed string       // the endpoints
	Down            atomic.Bool  // the relay drops the connection of each request
	Delay           atomic.Int64 // nanoseconds for which it holds each request
	BusyPercent     atomic.Int64 // of requests that it answers with 503
	Rejected        atomic.Int64 // how many those were

	keyFile string
	process *localcluster.Process
	relay   *httptest.Server
}

// Start runs the program at this path, whose name is rclone or minio, with its files in dir.
func Start(program, dir string) (*Server, error) {
	addrs, err := porttest.Free(1)
	if err != nil {
		return nil, err
	}

	data := filepath.Join(dir, "s3")
	s := &Server{Direct: "http://" + addrs[0], keyFile: filepath.Join(dir, "s3.keys")}
	cmd := exec.Command(program)
	cmd.Env = []string{"HOME=" + dir} // it inherits no real credentials
	switch filepath.Base(program) {
	case "rclone":
		cmd.Args = append(cmd.Args, "serve", "s3", data, "--addr", addrs[0], "--auth-key", key+","+secret,
			"--config", os.DevNull, "--etag-hash", "") // or it would hash a whole object for each ranged GET
	case "minio":
		cmd.Args = append(cmd.Args, "server", "--quiet", "--address", addrs[0], data)
		cmd.Env = append(cmd.Env, "MINIO_ROOT_USER="+key, "MINIO_ROOT_PASSWORD="+secret, "MINIO_UPDATE=off",
			"MINIO_BROWSER=off", "MINIO_CALLHOME_ENABLE=off")
	default:
		return nil, fmt.Errorf("%q is neither rclone nor minio; compat/tier/server.sh prints their paths", program)
	}

	err = errors.Join(os.MkdirAll(filepath.Join(data, bucketName), 0o700),
		os.WriteFile(s.keyFile, []byte(Credentials), 0o600))
	if err != nil {
		return nil, err
	}

	s.process, err = localcluster.Launch(cmd, data+".log")
	if err != nil {
		return nil, err
	}
	if err := s.process.Await(time.Minute, s.serves); err != nil {
		return nil, err
	}

	s.startRelay(addrs[0])
	return s, nil
}

func (s *Server) serves() error {
	store, err := s.Open(s.Direct, URL)
	if err == nil {
		_, err = store.List(context.Background(), "")
	}
	return err
}

func (s *Server) startRelay(addr string) {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: addr})
	proxy.Transport = &http.Transport{MaxIdleConnsPerHost: 64, DisableCompression: true}
	proxy.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)

	s.relay = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(time.Duration(s.Delay.Load()))
		if s.Down.Load() {
			panic(http.ErrAbortHandler)
		}
		if rand.Int64N(100) < s.BusyPercent.Load() {
			s.Rejected.Add(1)
			_, _ = io.Copy(io.Discard, r.Body) // or the client may see a reset in place of the response
			http.Error(w, "<Error><Code>SlowDown</Code></Error>", http.StatusServiceUnavailable)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	s.Relayed = s.relay.URL
}

// Open returns the store at a URL, reached through one of the server's endpoints.
func (s *Server) Open(endpoint, at string) (blob.Store, error) {
	return s3.Open(bucket.Config{URL: at, Endpoint: endpoint, CredentialsFile: s.keyFile}, vfs.OS(), clock.Real(), nil)
}

// Settings turn tiering on for a node, at a URL and through one of the server's endpoints.
func (s *Server) Settings(endpoint, at string) []string {
	return []string{
		"remote.log.storage.system.enable=true", "sekali.tier.url=" + at, "sekali.tier.endpoint=" + endpoint,
		"sekali.tier.credentials.file=" + s.keyFile,
	}
}

// Flags let a command such as restore reach the server.
func (s *Server) Flags() []string {
	return []string{"--set", "sekali.tier.endpoint=" + s.Direct, "--set", "sekali.tier.credentials.file=" + s.keyFile}
}

// Close ends the server. Its files stay.
func (s *Server) Close() {
	s.process.Kill()
	s.relay.Close()
}
