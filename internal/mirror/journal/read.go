package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/target"
)

const (
	pageBytes   = 4 << 20
	attemptsMax = 10

	// An entry that the target fails to read is tried for damagePatience, since a lack of file descriptors, or a batch
	// that is being healed, gives the same error as damage. After that, others are given up at once for damageMemory,
	// or a damaged segment would cost the wait for each of its entries.
	damagePatience = 5 * time.Second
	damagePause    = 100 * time.Millisecond
	damageMemory   = time.Minute

	// Damaged begins the text of every risk that comes from damage to the journal.
	Damaged = "the journal is damaged"
)

// ErrEnd means that an offset lies at the end of the journal. A new leader may show that end too early.
var ErrEnd = errors.New("has no entry at offset")

// ErrNoMirror means that the target has no journal of that name.
var ErrNoMirror = retry.Final(errors.New("the target has no such mirror"))

// ErrShortened is temporary: a running mirror deletes each state soon after it has written the next.
var ErrShortened = errors.New("the mirror's journal was shortened while it was read")

// Reader reads a journal. Each call makes one attempt, but waits some seconds before it takes an entry for lost.
type Reader struct {
	c    *target.Client
	name string
	at   target.Partition
}

// NewReader returns the reader of a mirror's journal.
func NewReader(c *target.Client, name string) *Reader {
	return &Reader{c: c, name: name, at: target.Partition{Topic: target.JournalTopic(name)}}
}

// Exists returns ErrNoMirror unless the topics of the target include the journal.
func (r *Reader) Exists(topics map[string]target.Topic) error {
	if t, ok := topics[r.at.Topic]; !ok || t.Owner.Name != r.name {
		return fmt.Errorf("%w: %s", ErrNoMirror, r.name)
	}
	return nil
}

// Latest returns the latest state that can be read, and the end of the journal. An empty journal has the zero state.
func (r *Reader) Latest(ctx context.Context) (*State, int64, error) { return r.latest(ctx, false) }

// Complete is Latest, but adds the batches that were held after the state.
func (r *Reader) Complete(ctx context.Context) (*State, int64, error) { return r.latest(ctx, true) }

func (r *Reader) latest(ctx context.Context, held bool) (*State, int64, error) {
	// A running mirror may delete a state while it is read. The next attempt then finds a newer one.
	for attempt := 1; ; attempt++ {
		b := r.c.Bounds(ctx, []target.Partition{r.at})[0]
		if b.Err != nil {
			return nil, 0, fmt.Errorf("the journal %s: %w", r.at.Topic, b.Err)
		}

		found, err := r.stateIn(ctx, b.Start, b.End)
		if err == nil && held {
			err = r.addHeld(ctx, found, b.End)
		}
		if !errors.Is(err, ErrShortened) || attempt == attemptsMax {
			return found.State, b.End, err
		}
	}
}

// located is a state and its place.
type located struct {
	*State
	offset   int64 // the end of the journal if there is no state
	position int64 // behind the last entry that can be read
}

// stateIn returns the last state that can be read. Each is complete, and the copies are checked against it, so an
// earlier one serves if the last is lost.
func (r *Reader) stateIn(ctx context.Context, start, end int64) (found located, _ error) {
	lost := false

	// Each entry points to the latest state. A lost entry points nowhere, so the search goes on with the one before it.
	for at := end - 1; at >= start; {
		e, err := r.entry(ctx, at)
		if err != nil {
			return found, err
		}
		if e.Lost {
			lost = true
			at = e.Offset - 1
			continue
		}

		found.position = max(found.position, e.position+int64(len(e.raw)))
		if e.stateAt != e.Offset {
			at = e.stateAt
			continue
		}

		found.offset = e.Offset
		found.State, err = e.state()
		if err == nil && lost {
			found.Damage = fmt.Sprintf("%s, so its state of %s stands in for the last one", Damaged,
				found.Time.Format("2006-01-02T15:04:05.000Z"))
		}
		return found, err
	}

	found.State, found.offset = new(State), end
	if end > 0 {
		found.Damage = Damaged + ", and no state of it can be read"
	}
	return found, nil
}

// addHeld notes the batches that were held after a state. Behind a lost entry, a partition takes only those that
// continue its own, and Damage names the others.
func (r *Reader) addHeld(ctx context.Context, s located, end int64) error {
	topics := map[ID]Topic{}
	for _, t := range s.Topics {
		if t.Followed() {
			topics[t.TargetID] = t
		}
	}

	lost := false
	omitted := map[*Partition]string{}
	for at := s.offset + 1; at < end; {
		entries, err := r.Entries(ctx, at)
		if err != nil {
			return err
		}

		for _, e := range entries {
			at = e.Next
			if e.Offset >= end {
				break
			}
			lost = lost || e.Lost
			for _, c := range e.Chunks {
				t := topics[c.Topic]
				if int(c.Partition) >= len(t.Partitions) {
					continue
				}
				if p := &t.Partitions[c.Partition]; lost && c.Base > p.Stored {
					omitted[p] = fmt.Sprintf("; also %s-%d, offsets %d to %d", t.Name, c.Partition, p.Stored, c.Next-1)
				} else {
					p.Hold(c, e.Offset)
				}
			}
		}
	}

	if lost {
		s.Damage = cmp.Or(s.Damage, Damaged) + ", and records that were fetched after the cut may be left out" +
			strings.Join(slices.Sorted(maps.Values(omitted)), "")
	}
	return nil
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

// fetch reads a page, or finds that the entry at offset is lost.
func (r *Reader) fetch(ctx context.Context, offset int64, size int32) (_ target.Page, lost bool, _ error) {
	for began := time.Now(); ; size = 1 {
		page, err := r.c.Read(ctx, r.at, offset, size)
		switch last := r.c.GaveUp.Load(); {
		case !errors.Is(err, kerr.KafkaStorageError) && !errors.Is(err, kerr.CorruptMessage):
			return page, false, err
		case size > 1: // the damage may lie in a later entry
		case r.c.Bounds(ctx, []target.Partition{r.at})[0].Err != nil: // the whole log is offline
			return page, false, err
		case last != nil && time.Since(*last) < damageMemory:
			return page, true, nil
		case time.Since(began) > damagePatience:
			r.c.GaveUp.Store(new(time.Now()))
			return page, true, nil
		case !retry.Sleep(ctx, damagePause):
			return page, false, ctx.Err()
		}
	}
}

// read returns the entries of one page from offset on, at least one. A damaged entry is returned as Lost.
func (r *Reader) read(ctx context.Context, offset int64, size int32) (entries []Entry, _ error) {
	page, lost, err := r.fetch(ctx, offset, size)
	if lost {
		return []Entry{{Offset: offset, Next: offset + 1, Lost: true}}, nil
	}
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return nil, ErrShortened
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", r.at.Topic, err)
	}

	for v, rest, short := batch.Next(page.Batches); short == nil; v, rest, short = batch.Next(rest) {
		if _, err := v.Validate(batch.Limits{}); err != nil || v.BaseOffset() > offset || v.LastOffset() < offset {
			return append(entries, Entry{Offset: offset, Next: offset + 1, Lost: true}), nil
		}
		e := Entry{Offset: v.BaseOffset(), Next: v.LastOffset() + 1, Lost: true}
		if !v.GivenUp() {
			e, err = decode(v)
			if err != nil {
				return nil, err
			}
		}
		entries = append(entries, e)
		offset = e.Next
	}

	if len(entries) == 0 {
		return nil, fmt.Errorf("%s %w %d", r.at.Topic, ErrEnd, offset)
	}
	return entries, nil
}
