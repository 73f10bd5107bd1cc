package journal

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/target"
)

const pageBytes = 4 << 20

// ErrNoMirror means that the target has no journal of that name.
var ErrNoMirror = retry.Final(errors.New("the target has no such mirror"))

// errShortened is temporary: a running mirror deletes each state soon after it has written the next.
var errShortened = errors.New("the mirror's journal was shortened while it was read")

// Reader reads a journal. Each call makes one attempt.
type Reader struct {
	c    *target.Client
	name string
	at   target.Partition
}

// NewReader returns the reader of a mirror's journal.
func NewReader(c *target.Client, name string) *Reader {
	return &Reader{c, name, target.Partition{Topic: target.JournalTopic(name)}}
}

// Exists returns ErrNoMirror unless the topics of the target include the journal.
func (r *Reader) Exists(topics map[string]target.Topic) error {
	if t, ok := topics[r.at.Topic]; !ok || t.Owner.Name != r.name {
		return fmt.Errorf("%w: %s", ErrNoMirror, r.name)
	}
	return nil
}

// Latest returns the latest state and the end of the journal. An empty journal has the zero state.
func (r *Reader) Latest(ctx context.Context) (s *State, end int64, err error) {
	for range 10 {
		if s, end, err = r.latest(ctx); !errors.Is(err, errShortened) {
			break
		}
	}
	return s, end, err
}

func (r *Reader) latest(ctx context.Context) (*State, int64, error) {
	b := r.c.Bounds(ctx, []target.Partition{r.at})[0]
	if b.Err != nil {
		return nil, 0, fmt.Errorf("%s: %w", r.at.Topic, b.Err)
	}
	s, _, err := r.stateBelow(ctx, b.End)
	return s, b.End, err
}

// stateBelow returns the last state and the last entry below an end.
func (r *Reader) stateBelow(ctx context.Context, end int64) (*State, Entry, error) {
	if end == 0 {
		return new(State), Entry{}, nil
	}
	last, err := r.entry(ctx, end-1)
	e := last
	if err == nil && e.stateAt != e.Offset {
		e, err = r.entry(ctx, e.stateAt)
	}
	if err != nil {
		return nil, last, err
	}
	s, err := e.state()
	return s, last, err
}

func (r *Reader) entry(ctx context.Context, offset int64) (Entry, error) {
	entries, err := r.read(ctx, offset, 1)
	if err != nil {
		return Entry{}, err
	}
	return entries[0], nil
}

// Entries returns a few megabytes of entries, at least the one at offset.
func (r *Reader) Entries(ctx context.Context, offset int64) ([]Entry, error) {
	return r.read(ctx, offset, pageBytes)
}

func (r *Reader) read(ctx context.Context, offset int64, size int32) (entries []Entry, _ error) {
	page, err := r.c.Read(ctx, r.at, offset, size)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return nil, errShortened
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", r.at.Topic, err)
	}
	for v, rest, short := batch.Next(page.Batches); short == nil; v, rest, short = batch.Next(rest) {
		e, err := decode(v)
		if err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
	if len(entries) == 0 {
		return nil, fmt.Errorf("%s has no entry at offset %d", r.at.Topic, offset)
	}
	return entries, nil
}
