package queueadmin

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"sekali/internal/front"
	"sekali/internal/share"
	"sekali/internal/share/deadletter"
)

// RedrivenHeader marks the copy of a letter in its topic. The value is QUEUE/OFFSET, with the offset of the original.
const RedrivenHeader = "sekali-redriven"

const (
	// A transaction takes no further copy once it has so many, or so many bytes of them.
	copiesMax     = 1000
	copiesBytes   = 1 << 20
	copiesTimeout = 30 * time.Second
)

// MissingCopyAdvice is the remedy for a letter of which neither the original nor a copy was found. Below feature level
// 6, nothing is added to a queue's share.FormerSettings.
const MissingCopyAdvice = "if the queue has had another dead-letter topic, add that to its " +
	share.FormerDeadTopicsSetting + " and try again; after a mirror's takeover, heed the notes in the plan of " +
	"sekali mirror promote, and look on the source too; only if no copy is left, settle them by hand and dismiss them"

// CopiesMemory is about what RedriveCopies holds at a time: a page of letters, and copies both as records and encoded.
const CopiesMemory = PageMemory + 2*copiesBytes

// RedriveCopies is Redrive, but where an original is gone it appends the letter's copy to the original's partition.
// The transaction that appends a copy also closes its letter, so each is appended once, whoever tries and how often.
func RedriveCopies(ctx context.Context, c front.Caller, queue string, letters []Letter) (n int, _ error) {
	r, err := redriveOriginals(ctx, c, queue, letters)
	n, left := r.confirmed, r.gone
	if err != nil || len(left) == 0 {
		return n, cmp.Or(err, r.earlyError())
	}

	cp := &copier{c: c, queue: queue, lookup: lookup{c: c}}
	cp.assumed = identities(letters, func(l Letter) bool { return l.AssumeSameTopic })
	if err := cp.locate(ctx, left); err != nil {
		return n, err
	}

	// The id is new, so that two redrives at once do not fence each other. It begins as those of the queue's workers do.
	cp.writer, err = c.Writer(ctx, queue+".redrive."+rand.Text(), copiesTimeout)
	for err == nil && len(left) > 0 {
		left, err = cp.appendSome(ctx, left)
	}

	return n + cp.appended, cmp.Or(err, cp.leftOpenError(), r.earlyError())
}

// copier is one call of RedriveCopies.
type copier struct {
	c       front.Caller
	queue   string
	writer  *front.Writer
	lookup  lookup
	found   map[Letter]Copy // by identity
	assumed map[Letter]bool // by identity

	appended int
	uncopied []Letter
	unproven []Letter // these have their Copy set
}

// leftOpenError explains the unproven letters first, because the advice for the others ends in a dismissal.
func (cp *copier) leftOpenError() error {
	switch {
	case len(cp.unproven) > 0:
		return stillOpen(cp.unproven, UnprovenAdvice(cp.unproven, consentInAPIs))
	case len(cp.uncopied) > 0:
		return stillOpen(cp.uncopied, "their originals are gone, and the queue's dead-letter topics have no whole copies; "+
			MissingCopyAdvice)
	}
	return nil
}

// locate finds the letters in the queue's present and former dead-letter topics.
func (cp *copier) locate(ctx context.Context, open []Letter) error {
	settings, err := cp.c.GroupSettings(ctx, cp.queue)
	if err != nil {
		return err
	}

	cp.found, err = findCopies(ctx, cp.c, cp.queue, settings, open)
	return err
}

// appendSome commits the copies of the first letters, which are of one partition, and returns those that are left.
func (cp *copier) appendSome(ctx context.Context, letters []Letter) (left []Letter, _ error) {
	first := letters[0]
	topic, err := cp.c.Topic(ctx, first.Topic)
	if err != nil {
		return nil, err
	}
	if !topic.QueueRules {
		return nil, explainLevel6(errors.ErrUnsupported, &topic)
	}

	var taken []Letter
	var copies []front.Record
	for bytes := 0; len(letters) > 0 && len(copies) < copiesMax && bytes < copiesBytes; letters = letters[1:] {
		l := letters[0]
		if l.Topic != first.Topic || l.Partition != first.Partition {
			break
		}

		if !l.Parked { // what looks like the copy of a parked record is from before a reset
			l.Copy = cp.found[identity(l)]
		}
		if l.Copy.Whole && l.Copy.Unproven && !cp.assumed[identity(l)] {
			cp.unproven = append(cp.unproven, l)
			continue
		}

		record, size, err := cp.copyOf(ctx, l, &topic)
		if err != nil {
			return nil, err
		}
		if record == nil {
			cp.uncopied = append(cp.uncopied, l)
			continue
		}
		taken = append(taken, l)
		copies = append(copies, *record)
		bytes += size
	}

	if len(taken) == 0 {
		return letters, nil
	}

	err = cp.commit(ctx, &topic, taken, copies)
	if !errors.Is(err, front.ErrLockLost) {
		return letters, err
	}

	open, err := cp.reconsider(ctx, taken)
	return append(open, letters...), err
}

// copyOf returns the record to append for a letter, or nil if there is none.
func (cp *copier) copyOf(ctx context.Context, l Letter, to *front.Topic) (_ *front.Record, bytes int, _ error) {
	if !l.Copy.Whole {
		return nil, 0, nil
	}

	stored, err := cp.lookup.at(ctx, l.Copy.At)
	if err != nil || stored == nil {
		return nil, 0, err
	}

	record, whole := deadletter.Original(&stored.Record)
	if !whole {
		return nil, 0, nil
	}

	// It keeps its message id, which workers may use as their idempotency key.
	record.Headers = slices.DeleteFunc(record.Headers, func(h front.Header) bool {
		isID := to.Dedup.WindowMs > 0 && h.Name == to.Dedup.Header
		if isID {
			record.ID = string(h.Value)
		}
		return isID || h.Name == RedrivenHeader
	})

	mark := front.Header{Name: RedrivenHeader, Value: fmt.Appendf(nil, "%s/%d", cp.queue, l.Offset)}
	record.Headers = append(record.Headers, mark)
	record.Partition = new(l.Partition)
	return &record, stored.Bytes, nil
}

func (cp *copier) commit(ctx context.Context, to *front.Topic, letters []Letter, copies []front.Record) error {
	receipts := make([]front.Receipt, len(letters))
	for i, l := range letters {
		receipts[i] = front.Receipt{Offset: l.Offset, Count: int16(l.Count)}
		receipts[i].Group = cp.queue
		receipts[i].Incarnation = l.Incarnation
		receipts[i].TP = share.TP{Topic: to.Name, ID: to.ID, Partition: l.Partition}
	}

	err := cp.writer.Transact(ctx, func(tx *front.Tx) error {
		if err := tx.AcceptLetters(ctx, receipts...); err != nil {
			return err
		}

		results, err := tx.Append(ctx, to.Name, copies, front.AppendOptions{})
		i := slices.IndexFunc(results, func(r front.Result) bool { return r.Duplicate })
		if i >= 0 { // a commit would close the letter without a delivery
			return stillOpen(letters[i:], fmt.Sprintf("the topic knows the message id of that one from offset %d, and "+
				"would not store its copy; dismiss it if that record stands for it, or else leave it out until the id "+
				"has expired", results[i].Offset))
		}
		return err
	})
	if err == nil {
		cp.appended += len(letters)
	}
	return err
}

// reconsider returns those letters of a rejected claim that are still open. Someone else has closed the others.
func (cp *copier) reconsider(ctx context.Context, claimed []Letter) (open []Letter, _ error) {
	orders, err := ordersFor(ctx, cp.c, cp.queue, claimed)
	if err != nil {
		return nil, err
	}

	for _, order := range orders {
		some, err := stillOpenOf(ctx, cp.c, order)
		if err != nil {
			return nil, err
		}
		open = append(open, some...)
	}

	if len(open) == len(claimed) {
		return nil, stillOpen(open, claimedElsewhere)
	}
	return open, nil
}

// OtherReaders names the groups and queues, beside one queue, that have a position in a topic. They would see a copy as
// a new record. It knows only those that the caller may describe, and no reader that stores no position.
func OtherReaders(ctx context.Context, c front.Caller, queue, topic string) ([]string, error) {
	groups, err := c.Groups(ctx)
	if err != nil {
		return nil, err
	}

	readers := []string{}
	for _, g := range groups {
		if g.Name == queue {
			continue
		}

		reads, err := readsTopic(ctx, c, g.Name, topic)
		if err != nil && !errors.Is(err, front.ErrDenied) && !errors.Is(err, front.ErrNotFound) {
			return nil, err
		}
		if reads {
			readers = append(readers, g.Name)
		}
	}
	return readers, nil
}

func readsTopic(ctx context.Context, c front.Caller, group, topic string) (bool, error) {
	progress, err := c.QueueProgress(ctx, group, false)
	if err != nil {
		return false, err
	}

	for _, t := range progress.Topics {
		if t.Topic == topic {
			return true, nil
		}
	}
	if len(progress.Topics) > 0 {
		return false, nil
	}

	positions, err := c.Committed(ctx, group, topic)
	return slices.ContainsFunc(positions, func(p front.Position) bool { return p.Offset >= 0 }), err
}
