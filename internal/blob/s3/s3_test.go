package s3

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sekali/internal/blob"
	"sekali/internal/blob/bucket"
	"sekali/internal/clock"
	"sekali/internal/vfs"
)

// These tests use servers that misbehave on purpose. fuzz/cluster/tiering runs the store against real ones.

func serve(t *testing.T, h http.HandlerFunc) string {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.URL
}

func open(t *testing.T, c bucket.Config, clk clock.Clock) blob.Store {
	t.Helper()
	c.URL = "s3://ledger/prod"
	s, err := Open(c, vfs.OS(), clk, func(string) string { return "env" })
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func against(t *testing.T, h http.HandlerFunc) blob.Store {
	return open(t, bucket.Config{Endpoint: serve(t, h)}, hasty{clock.Real()})
}

// hasty skips the pauses between attempts.
type hasty struct{ clock.Clock }

func (c hasty) AfterFunc(d time.Duration, f func()) clock.Timer {
	if d < stallMax {
		d = 0
	}
	return c.Clock.AfterFunc(d, f)
}

func write(t *testing.T, dir, text string) string {
	t.Helper()
	path := filepath.Join(dir, "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), "hunter2") {
		t.Fatalf("want an error with %q and without the secret, got %v", text, err)
	}
}

func TestPutThatMayStillRunIsSentOnce(t *testing.T) {
	var requests atomic.Int32
	s := against(t, func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		body, _ := io.ReadAll(r.Body)
		if r.URL.Path != "/ledger/prod/a" || string(body) != "abc" ||
			r.Header.Get("Content-MD5") != "kAFQmDzST7DWlj99KOF/cg==" {
			t.Errorf("%v %q %v", r.URL, body, r.Header)
		}
		w.WriteHeader(http.StatusGatewayTimeout)
	})
	wantError(t, blob.PutBytes(t.Context(), s, "a", []byte("abc")), "put s3://ledger/prod/a")
	if requests.Load() != 1 {
		t.Fatal(requests.Load(), "requests")
	}
}

// Neither bytes from another position nor a verdict on the object may come of a bad response.
func TestBadResponsesToGet(t *testing.T) {
	elsewhere := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("the redirect was followed") })
	for want, response := range map[string]struct {
		status int
		header http.Header
		body   string
	}{
		"ignored the range":  {200, nil, "0123456789"},
		"after 2 of 4 bytes": {206, http.Header{"Content-Range": {"bytes 3-6/10"}, "Content-Length": {"4"}}, "34"},
		"create the bucket":  {404, nil, "<Error><Code>NoSuchBucket</Code></Error>"},
		"307":                {307, http.Header{"Location": {elsewhere}}, ""},
	} {
		_, err := against(t, func(w http.ResponseWriter, _ *http.Request) {
			maps.Copy(w.Header(), response.header)
			w.Header().Set("Last-Modified", time.Unix(1, 0).UTC().Format(http.TimeFormat))
			w.WriteHeader(response.status)
			fmt.Fprint(w, response.body)
		}).Get(t.Context(), "a", 3, 4)
		if wantError(t, err, want); errors.Is(err, blob.ErrNotFound) || errors.Is(err, io.ErrUnexpectedEOF) {
			t.Error(err)
		}
	}
}

func TestListIsWholeOrFails(t *testing.T) {
	s := against(t, func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("continuation-token") != "" {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		fmt.Fprint(w, "<ListBucketResult><Contents><Key>prod/a</Key></Contents><IsTruncated>true</IsTruncated>",
			"<NextContinuationToken>b</NextContinuationToken></ListBucketResult>")
	})
	ctx, cancel := context.WithCancel(t.Context())
	_, err := s.List(ctx, "")
	wantError(t, err, "AccessDenied")
	cancel()
	_, err = s.List(ctx, "")
	wantError(t, err, "canceled")
}

// A web server that accepts every request would otherwise pass for a bucket that has stored the object.
func TestPutNeedsAReceipt(t *testing.T) {
	s := against(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html></html>") })
	wantError(t, blob.PutBytes(t.Context(), s, "a", []byte("abc")), "sekali.tier.endpoint")
}

func TestStalledRequestEnds(t *testing.T) {
	clk := clock.NewSim(0)
	s := open(t, bucket.Config{Endpoint: serve(t, func(_ http.ResponseWriter, r *http.Request) {
		clk.Advance(stallMax)
		<-r.Context().Done()
	})}, clk)
	wantError(t, s.Delete(t.Context(), "a"), "no progress for 30s")
}

func TestPrivateCA(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(echoKey))
	defer server.Close()
	c := bucket.Config{Endpoint: server.URL}
	wantError(t, open(t, c, clock.Real()).Delete(t.Context(), "a"), "certificate")
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	c.CAFile = write(t, t.TempDir(), string(ca))
	wantKey(t, open(t, c, clock.Real()), "env env")
}

func TestPassingFailuresAreRetried(t *testing.T) {
	const dropped, cut, slow = 0, 200, 400
	for _, fault := range []int{408, 429, 499, 500, 502, 503, 504, 520, slow, dropped, cut} {
		var requests atomic.Int32
		s := against(t, func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			w.Header().Set("Last-Modified", time.Unix(1, 0).UTC().Format(http.TimeFormat))
			switch fails := requests.Add(1)%attemptsMax != 0; {
			case fails && fault == cut && r.Method == http.MethodGet:
				w.Header().Set("Content-Length", "3")
				fmt.Fprint(w, "a")
			case fails && fault <= cut:
				panic(http.ErrAbortHandler)
			case fails && fault == slow:
				w.WriteHeader(fault)
				fmt.Fprint(w, "<Error><Code>RequestTimeout</Code></Error>")
			case fails:
				w.WriteHeader(fault)
			case r.Method == http.MethodDelete:
				w.WriteHeader(http.StatusNoContent)
			case string(body) == "abc":
				w.Header().Set("ETag", "1")
			case r.FormValue("list-type") != "":
				key := r.FormValue("continuation-token") + "a"
				fmt.Fprintf(w, "<ListBucketResult><Contents><Key>prod/%s</Key></Contents><IsTruncated>%t</IsTruncated>"+
					"<NextContinuationToken>%[1]s</NextContinuationToken></ListBucketResult>", key, len(key) < 3)
			default:
				fmt.Fprint(w, "abc")
			}
		})
		b, getErr := blob.GetAll(t.Context(), s, "a")
		all, listErr := s.List(t.Context(), "")
		if err := errors.Join(getErr, listErr, s.Delete(t.Context(), "a")); err != nil || string(b) != "abc" ||
			len(all) != 3 {
			t.Errorf("fault %d: %q, %v, %v", fault, b, all, err)
		}
		over := fault == 429 || fault == 500 || fault == 503 || fault == slow
		if err := blob.PutBytes(t.Context(), s, "a", b); (err == nil) != over {
			t.Errorf("fault %d: the put ends with %v", fault, err)
		}
	}
}

func TestLastingFailuresKeepTheServersText(t *testing.T) {
	for code, c := range map[string]struct{ status, attempts int }{"AccessDenied": {403, 1}, "SlowDown": {503, 6}} {
		var requests atomic.Int64
		s := against(t, func(w http.ResponseWriter, _ *http.Request) {
			requests.Add(1)
			w.WriteHeader(c.status)
			fmt.Fprintf(w, "<Error><Code>%s</Code><Message>kms:GenerateDataKey</Message></Error>", code)
		})
		_, err := s.List(t.Context(), "")
		wantError(t, err, "kms:GenerateDataKey")
		wantError(t, blob.PutBytes(t.Context(), s, "a", nil), "kms:GenerateDataKey")
		if n := int(requests.Load()); n != 2*c.attempts {
			t.Errorf("%s: %d requests", code, n)
		}
	}
}
