package api

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"

	"sekali/internal/base/stall"
	"sekali/internal/front"
	"sekali/internal/web/problem"
)

// firstPiece is the buffer that a request gets before it has sent anything.
const firstPiece = 16 << 10

// body is a request's body and what it holds of queued.max.request.bytes.
//
// The Produce requests that a body becomes are charged to the same budget. So all bodies together take at most half of
// it, or they could wait for room that only they can give back. A body that is alone may be larger, uncharged.
type body struct {
	*API
	bytes   []byte
	counted int64 // in API.bodies
	charged int64 // to the pool
	buffer  int64 // in API.buffers
}

func (b *body) read(w http.ResponseWriter, r *http.Request) error {
	most := int64(b.RequestBytes)
	if r.ContentLength > most {
		return b.tooLarge()
	} else if r.ContentLength >= 0 {
		most = r.ContentLength
	}

	for {
		if done, err := b.readSome(w, r, most); done || err != nil {
			return err
		}
	}
}

// readSome reads until the end, or until so much has arrived that the time limit begins anew. While memory is short the
// limit does not begin anew, so that slow clients cannot keep others out.
func (b *body) readSome(w http.ResponseWriter, r *http.Request, most int64) (done bool, _ error) {
	ctx, cancel := context.WithTimeout(r.Context(), b.Timeout)
	defer cancel()
	if ends, _ := ctx.Deadline(); b.counted > 0 {
		_ = http.NewResponseController(w).SetReadDeadline(ends) // after an error the earlier deadline holds
	}

	for enough := b.counted + stall.Least(b.Timeout); b.counted < enough || b.crowded(); {
		// With one byte more, to find the end or the excess.
		if len(b.bytes) == cap(b.bytes) && !b.grow(min(max(8*int64(len(b.bytes)), firstPiece), most+1)) {
			return false, errBusy()
		}

		n, err := r.Body.Read(b.bytes[len(b.bytes):cap(b.bytes)])
		b.bytes = b.bytes[:len(b.bytes)+n]
		if int64(len(b.bytes)) > most {
			return false, b.tooLarge()
		}

		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			b.Warn("peer too slow, request rejected", "remote", r.RemoteAddr, "limit", "sekali.http.timeout.ms")
			return false, problem.New(http.StatusRequestTimeout, "timeout",
				"the body did not arrive within sekali.http.timeout.ms, %v", b.Timeout)
		case err != nil && !errors.Is(err, io.EOF):
			return false, invalid("the body cannot be read: %v", err)
		case !b.charge(ctx, int64(n)):
			return false, errBusy()
		case err != nil:
			return true, nil
		}
	}
	return false, nil
}

// crowded reports whether more than half of the memory for bodies is in use.
func (b *body) crowded() bool {
	return b.bodies.Load() > b.bodyShare/2 || b.buffers.Load() > b.bufferShare/2
}

// grow enlarges the buffer if there is room. The first piece is free, so that large bodies never keep small ones out.
func (b *body) grow(size int64) bool {
	if size > firstPiece {
		all := b.buffers.Add(size - b.buffer)
		b.buffer = size
		if all > b.bufferShare && all > size {
			return false
		}
	}
	b.bytes = b.Pool.Grow(b.bytes, int(size))
	return true
}

func (b *body) tooLarge() error {
	return newProblem(front.ErrTooLarge,
		"the body is past sekali.http.request.max.bytes, %d; send fewer records at once", b.RequestBytes)
}

// charge counts n more bytes of the body, and waits for room for them in the pool. Beyond the share of all bodies it
// charges nothing, and succeeds only for a body that is alone.
func (b *body) charge(ctx context.Context, n int64) bool {
	b.counted += n
	if all := b.bodies.Add(n); all > b.bodyShare && n > 0 {
		return all == b.counted
	}
	got, err := b.Pool.Acquire(ctx, n)
	b.charged += got
	return err == nil
}

func (b *body) release() {
	b.bodies.Add(-b.counted)
	b.buffers.Add(-b.buffer)
	b.Release(b.charged)
	b.Pool.Put(b.bytes)
}
