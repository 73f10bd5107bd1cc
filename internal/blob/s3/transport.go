package s3

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"sekali/internal/base/textfile"
	"sekali/internal/base/tlsconf"
	"sekali/internal/clock"
	"sekali/internal/vfs"
)

// stallMax is how long a request may move no byte. A limit on its whole time would fail large uploads on slow links.
const stallMax = 30 * time.Second

var errStalled = fmt.Errorf("no progress for %v", stallMax)

// transport ends requests that stall.
type transport struct {
	next http.RoundTripper
	clk  clock.Clock
}

func newTransport(fs vfs.FS, caFile string, clk clock.Clock) (*transport, error) {
	secure := &tls.Config{MinVersion: tls.VersionTLS12}
	if caFile != "" {
		pem, err := vfs.ReadFileMax(fs, caFile, textfile.MaxSize)
		if err != nil {
			return nil, err
		}
		secure.RootCAs = x509.NewCertPool()
		if err := tlsconf.Trust(secure.RootCAs, pem); err != nil {
			return nil, fmt.Errorf("%s: %w", caFile, err)
		}
	}

	return &transport{clk: clk, next: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{Timeout: stallMax}).DialContext,
		TLSClientConfig: secure, TLSHandshakeTimeout: stallMax,
		MaxIdleConnsPerHost: 64, IdleConnTimeout: 15 * time.Second, DisableCompression: true,
	}}, nil
}

func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	timer := t.clk.AfterFunc(stallMax, func() { cancel(errStalled) })
	finish := func() {
		timer.Stop()
		cancel(nil)
	}

	req = req.WithContext(ctx)
	if req.Body != nil {
		req.Body = watchedBody{req.Body, timer, func() {}}
	}

	resp, err := t.next.RoundTrip(req)
	if err != nil {
		finish()
		return nil, err
	}
	resp.Body = watchedBody{resp.Body, timer, finish}
	return resp, nil
}

// watchedBody restarts a request's timer with each read.
type watchedBody struct {
	io.ReadCloser
	timer  clock.Timer
	closed func()
}

func (b watchedBody) Read(p []byte) (int, error) {
	defer b.timer.Reset(stallMax)
	return b.ReadCloser.Read(p)
}

func (b watchedBody) Close() error {
	defer b.closed()
	return b.ReadCloser.Close()
}
