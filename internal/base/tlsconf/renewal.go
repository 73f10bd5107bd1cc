package tlsconf

import (
	"bytes"
	"fmt"
	"slices"
	"sync"
	"time"

	"sekali/internal/clock"
)

// Renewal keeps what a client makes of its certificate files up to date. Files that cannot be used, such as a new key
// beside the old certificate, leave the last good ones in force. Any goroutine may call it.
type Renewal[T any] struct {
	Source string // the settings and files, with which an error begins
	Clock  clock.Clock
	Every  time.Duration // the least time between two looks at the files
	Read   func() (files [][]byte, err error)
	Parse  func(files [][]byte) (T, Validity, error) // is called only for files that have changed

	mu              sync.Mutex
	next            time.Duration // Mono of the next look
	inForce, latest *reading[T]
	failure         error // of the last look
}

type reading[T any] struct {
	files    [][]byte
	value    T
	validity Validity
	err      error
}

// Current returns the value in force. An error says why the files as they are now have not replaced it; at the first
// call it means that there is none.
func (r *Renewal[T]) Current() (value T, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if now := r.Clock.Mono(); r.inForce == nil || now >= r.next {
		r.next = now + r.Every
		r.failure = r.look()
	}
	if r.inForce != nil {
		value = r.inForce.value
	}
	if r.failure != nil {
		err = fmt.Errorf("%s: %w", r.Source, r.failure)
	}
	return value, err
}

func (r *Renewal[T]) look() error {
	files, err := r.Read()
	if err != nil {
		return err
	}
	if r.latest == nil || !slices.EqualFunc(files, r.latest.files, bytes.Equal) {
		r.latest = &reading[T]{files: files}
		r.latest.value, r.latest.validity, r.latest.err = r.Parse(files)
	}

	err = r.latest.err
	if err == nil && r.inForce != nil {
		err = r.latest.validity.MayReplace(r.inForce.validity, time.UnixMilli(r.Clock.Wall()))
	}
	if err == nil {
		r.inForce = r.latest
	}
	return err
}
