package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/target"
)

// shortenBytes is how much a journal grows before it is worth a request to shorten it.
const shortenBytes = 64 << 10

// Writer appends to a journal as one generation. Its own methods must not overlap, and after an error of Save or Hold
// it must not be used again.
type Writer struct {
	*Reader
	Target *target.Writer
	Owner  target.Owner
	// Repeat repeats an append whose outcome is open. It is retry.Briefly at first.
	Repeat func(context.Context, func() error) error

	end, stateAt int64
	position     int64 // of the next entry
	latestNeeds  int64 // the first entry that the latest state needs
	needed       int64 // the same for the last two, since the earlier one stands in if the latest is damaged

	start, startPosition int64
}

// Take makes one attempt to start a new generation, after which no older one can write the journal (M2). It returns
// the latest state, with the batches that were held after it. With create, a missing journal is created.
func Take(ctx context.Context, c *target.Client, name string, create bool) (*Writer, *State, error) {
	w := &Writer{Reader: NewReader(c, name), Repeat: retry.Briefly}
	if err := w.claim(ctx, create); err != nil {
		return nil, nil, err
	}

	end := w.Target.Ends(ctx, []target.Partition{w.at})[0]
	b := c.Bounds(ctx, []target.Partition{w.at})[0]
	if err := cmp.Or(end.Err, b.Err); err != nil {
		return nil, nil, fmt.Errorf("the journal %s: %w", w.at.Topic, err)
	}
	s, err := w.stateIn(ctx, b.Start, end.End)
	if err != nil {
		return nil, nil, err
	}

	w.end = end.End
	w.stateAt, w.position = s.offset, s.position
	w.startPosition = w.position - s.Progress.JournalBytes
	return w, s.State, w.addHeld(ctx, s, w.end)
}

// claim makes a new generation the owner of the journal. With create, it creates a journal that is missing.
func (w *Writer) claim(ctx context.Context, create bool) error {
	topics, err := w.c.Topics(ctx)
	if err != nil {
		return err
	}

	old, exists := topics[w.at.Topic]
	// The clock keeps a re-created journal from repeating a generation.
	generation := max(old.Owner.Generation+1, time.Now().UnixMilli())
	w.Owner = target.Owner{Name: w.name, Generation: generation}
	w.Target = w.c.As(w.Owner)

	switch missing := w.Exists(topics); {
	case missing == nil:
		err = w.Target.Claim(ctx, []target.Claim{{Topic: w.at.Topic, From: old.Owner}})[0]
	case !create:
		return missing
	case exists:
		return retry.Final(fmt.Errorf("the target has a topic %s that is no journal; choose another name", w.at.Topic))
	default:
		err = w.Target.Create(ctx, []target.NewTopic{{Name: w.at.Topic, Partitions: 1}})[0]
	}
	if errors.Is(err, target.ErrFenced) || errors.Is(err, kerr.TopicAlreadyExists) {
		return errors.New("another process took the mirror's journal at the same moment")
	}
	return err
}

// End returns the offset of the next entry.
func (w *Writer) End() int64 { return w.end }

// Save appends a state, in which it sets the generation, the time and the size of the journal.
func (w *Writer) Save(ctx context.Context, s *State) error {
	s.Generation = w.Owner.Generation
	s.Time = time.Now().UTC()
	s.Progress.JournalBytes = w.position - w.startPosition

	e := Entry{Offset: w.end, stateAt: w.end, position: w.position}
	if err := e.encodeState(s); err != nil {
		return err
	}
	if err := w.append(ctx, &e); err != nil {
		return err
	}

	// Shorten must leave this state, and every entry that has batches which are still held.
	needs := e.Offset
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			if p.End < p.Stored {
				needs = min(needs, p.From)
			}
		}
	}
	w.needed = min(needs, w.latestNeeds)
	w.latestNeeds = needs
	return nil
}

// Hold appends batches as one entry, and returns its offset. A state must have been saved before.
func (w *Writer) Hold(ctx context.Context, chunks []Chunk) (int64, error) {
	e := Entry{Offset: w.end, Chunks: chunks, stateAt: w.stateAt, position: w.position}
	e.encodeChunks()
	return e.Offset, w.append(ctx, &e)
}

func (w *Writer) append(ctx context.Context, e *Entry) error {
	err := w.Repeat(ctx, func() error {
		got := w.Target.Append(ctx, []target.Append{{Partition: w.at, End: e.Offset, Batches: e.raw}})[0]
		if errors.Is(got.Err, target.ErrMoved) && got.End == e.Next {
			return nil // only an earlier attempt can have moved it
		}

		// A deleted journal gives the same codes as old metadata, but no repeat brings it back.
		if errors.Is(got.Err, kerr.UnknownTopicOrPartition) || errors.Is(got.Err, kerr.UnknownTopicID) {
			if topics, err := w.c.Topics(ctx); err == nil && w.Exists(topics) != nil {
				return w.Exists(topics)
			}
		}
		return got.Err
	})
	if err != nil {
		return fmt.Errorf("%s: %w", w.at.Topic, err)
	}

	w.end, w.stateAt = e.Next, e.stateAt
	w.position += int64(len(e.raw))
	return nil
}

// Shorten makes one attempt to delete the entries that the last two states do not need.
func (w *Writer) Shorten(ctx context.Context) error {
	if w.needed <= w.start || w.position-w.startPosition < shortenBytes {
		return nil
	}

	first, err := w.entry(ctx, w.needed)
	if err != nil || first.Lost {
		return err
	}

	err = w.Target.Trim(ctx, []target.Position{{Partition: w.at, Offset: w.needed}})[0]
	if err == nil {
		w.start, w.startPosition = w.needed, first.position
	}
	return err
}
