package s3

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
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

// caLookEvery is how often the CA file is read while there are requests.
const caLookEvery = 5 * time.Second

// transport ends requests that stall, and follows a renewed CA file. Each content of that file gets connections of its
// own; those of the one before end when they have been idle.
type transport struct {
	next func() (http.RoundTripper, error) // the error is that of a CA file which is not in force
	clk  clock.Clock
}

func newTransport(fs vfs.FS, caFile string, clk clock.Clock) (*transport, error) {
	if caFile == "" {
		system := trusting(nil)
		return &transport{clk: clk, next: func() (http.RoundTripper, error) { return system, nil }}, nil
	}

	renewal := &tlsconf.Renewal[http.RoundTripper]{Source: caFile, Clock: clk, Every: caLookEvery}
	renewal.Read = func() ([][]byte, error) {
		pem, err := vfs.ReadFileMax(fs, caFile, textfile.MaxSize)
		return [][]byte{pem}, err
	}
	renewal.Parse = func(files [][]byte) (http.RoundTripper, tlsconf.Validity, error) {
		roots := x509.NewCertPool()
		err := tlsconf.Trust(roots, files[0])
		return trusting(roots), tlsconf.TrustValidity(files[0]), err
	}

	_, err := renewal.Current()
	return &transport{clk: clk, next: renewal.Current}, err
}

// trusting returns connections that trust these CAs, or with nil those of the system.
func trusting(roots *x509.CertPool) http.RoundTripper {
	return &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{Timeout: stallMax}).DialContext,
		TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots}, TLSHandshakeTimeout: stallMax,
		MaxIdleConnsPerHost: 64, IdleConnTimeout: 15 * time.Second, DisableCompression: true,
	}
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

	next, unusable := t.next()
	resp, err := next.RoundTrip(req)
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted && unusable != nil {
		err = fmt.Errorf("%w; the changed sekali.tier.ca.file is not in force: %s", err, unusable.Error())
	}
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
