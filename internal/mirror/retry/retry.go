// Package retry repeats the calls of a mirror while a cluster is unavailable.
package retry

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"sekali/internal/mirror/target"
)

const (
	pauseMin = 10 * time.Millisecond
	pauseMax = 500 * time.Millisecond

	// patience is long enough for an election.
	patience = time.Minute
)

type final struct{ error }

func (f final) Unwrap() error { return f.error }

// Final marks an error that no repeat can cure.
func Final(err error) error { return final{err} }

// Temporary reports whether a call that returned err may succeed later.
func Temporary(err error) bool {
	_, marked := errors.AsType[final](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return !marked && !untrusted && target.Retriable(err)
}

// Do repeats try while its error is Temporary. If ctx ends first, the error wraps that of ctx and the last of try.
func Do(ctx context.Context, try func() error) error {
	var last error
	for pause := pauseMin; ; pause = min(2*pause, pauseMax) {
		err := try()
		if !Temporary(err) {
			return err
		}

		if last == nil || ctx.Err() == nil {
			last = err
		}
		if !Sleep(ctx, pause) {
			return fmt.Errorf("%w (%w)", last, ctx.Err())
		}
	}
}

// Briefly is Do for a command that somebody waits for: it gives up a minute after the first failure.
func Briefly(ctx context.Context, try func() error) error {
	var since time.Time
	return Do(ctx, func() error {
		err := try()
		if since.IsZero() {
			since = time.Now()
		}
		if err != nil && time.Since(since) > patience {
			return Final(err)
		}
		return err
	})
}

// Sleep waits for d, and returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
