package s3

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/minio/minio-go/v7"

	"sekali/internal/clock"
)

// The pauses between attempts double, and add up to at most 3.1 s. That outlasts a hiccup, and an outage still shows
// before a Fetch gives up on its download.
const (
	attemptsMax = 6
	firstPause  = 100 * time.Millisecond
)

// pageBytesMax is far above the size of a listing's page, which has 1,000 names.
const pageBytesMax = 64 << 20

var errCutShort = errors.New("the response ended")

// The client pauses even after its only attempt, which would add to the pauses here.
func init() { minio.DefaultRetryUnit = 0 }

// retry calls attempt until that asks for no other, the attempts are used up, or ctx ends.
func retry(ctx context.Context, clk clock.Clock, attempt func() (again bool)) {
	for n, pause := 1, firstPause; attempt() && n < attemptsMax; n, pause = n+1, 2*pause {
		if !clock.SleepUnless(clk, pause-rand.N(pause/2), ctx.Done()) {
			return
		}
	}
}

// busy reports whether a status says that the server is done with the request, and wants it again later.
func busy(status int) bool {
	return status == http.StatusTooManyRequests || status == http.StatusInternalServerError ||
		status == http.StatusServiceUnavailable
}

// Statuses of proxies, which net/http does not name.
const (
	statusClientClosed = 499
	statusOriginError  = 520
)

// transientStatus also accepts a gateway's errors, behind which the request may still be running.
func transientStatus(status int) bool {
	switch status {
	case http.StatusRequestTimeout, statusClientClosed, http.StatusBadGateway, http.StatusGatewayTimeout,
		statusOriginError:
		return true
	}
	return busy(status)
}

// timedOut reports whether the server itself has given up on a request whose bytes came too slowly. Its status is 400.
func timedOut(err error) bool { return minio.ToErrorResponse(err).Code == "RequestTimeout" }

// broken tells a connection that broke from one that could not be made or has stalled, which is an outage.
func broken(err error) bool {
	op, _ := errors.AsType[*net.OpError](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return (op == nil || op.Op != "dial") && !untrusted && !errors.Is(err, errStalled)
}

// transient reports whether a GET or DELETE that the client has failed is worth another attempt.
func transient(err error) bool {
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return broken(failed.Err)
	}
	return errors.Is(err, errCutShort) || timedOut(err) || transientStatus(minio.ToErrorResponse(err).StatusCode)
}

// pageRetrier repeats the request for one page of a listing. The client above it could only begin again at the first
// page, so a long listing would never get through.
type pageRetrier struct{ *transport }

func (t pageRetrier) RoundTrip(req *http.Request) (resp *http.Response, err error) {
	if !req.URL.Query().Has("list-type") {
		return t.transport.RoundTrip(req)
	}

	retry(req.Context(), t.clk, func() bool {
		resp, err = t.wholePage(req)
		if err != nil {
			return broken(err)
		}
		return transientStatus(resp.StatusCode) || pageTimedOut(resp)
	})
	return resp, err
}

// pageTimedOut is timedOut for a response of wholePage, whose body stays readable.
func pageTimedOut(resp *http.Response) bool {
	if resp.StatusCode != http.StatusBadRequest {
		return false
	}

	page, _ := io.ReadAll(resp.Body) // it is in memory
	resp.Body = io.NopCloser(bytes.NewReader(page))
	var failure minio.ErrorResponse
	return xml.Unmarshal(page, &failure) == nil && timedOut(failure)
}

func (t pageRetrier) wholePage(req *http.Request) (*http.Response, error) {
	resp, err := t.transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}

	page, err := io.ReadAll(http.MaxBytesReader(nil, resp.Body, pageBytesMax))
	_ = resp.Body.Close()
	if err != nil {
		return nil, cutShort(len(page), resp.ContentLength, err)
	}
	resp.Body = io.NopCloser(bytes.NewReader(page))
	return resp, nil
}

// cutShort is the error for a body that could not be read. It does not wrap io.ErrUnexpectedEOF, which tells the
// store's caller that the object itself is too short.
func cutShort(got int, size int64, err error) error {
	if errors.Is(err, errStalled) {
		return err
	}
	return fmt.Errorf("%w after %d of %d bytes: %s", errCutShort, got, size, err.Error())
}
