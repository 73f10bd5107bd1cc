package deadletter

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"sekali/batch"
	"sekali/internal/front"
	"sekali/internal/share"
	"sekali/internal/share/queues"
)

const (
	// stepMax bounds a read or a transaction. It is below the timeout of a node's own transactions.
	stepMax = 8 * time.Second
	// A transaction takes no further letter once it has lettersMax, or readMax bytes were read for it.
	lettersMax = 1000
	readMax    = 4 << 20
	pageBytes  = 64 << 10

	headerPrefix      = "__dlq.errors."
	topicIDHeader     = headerPrefix + "topic.id"
	incarnationHeader = headerPrefix + "incarnation"

	limitMessage    = "The record reached the delivery limit."
	rejectedMessage = "A worker rejected the record."
)

// step returns a context that ends after stepMax.
func (s *Sender) step(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	timer := s.c.Clock.AfterFunc(stepMax, cancel)
	return ctx, func() {
		timer.Stop()
		cancel()
	}
}

// send commits letters for the first of a partition's dead records. It passes over those that are damaged.
func (s *Sender) send(ctx context.Context, d *queues.DeadRecords) error {
	to, err := s.target(ctx, d)
	if err != nil {
		return err
	}

	m := mail{Sender: s, dead: d, to: to}
	if err := m.compose(ctx); len(m.letters) == 0 {
		return err
	}

	ctx, cancel := s.step(ctx)
	defer cancel()
	err = s.c.Node.Transact(ctx, func(tx *front.Tx) error {
		if err := tx.AcceptDead(ctx, m.receipts...); err != nil {
			return err
		}
		_, err := tx.Append(ctx, to.Name, m.letters, front.AppendOptions{})
		return err
	})
	if err == nil {
		s.c.Sent(len(m.letters))
	}
	return err
}

// mail is the content of one transaction.
type mail struct {
	*Sender
	dead     *queues.DeadRecords
	to       front.Topic
	letters  []front.Record
	receipts []front.Receipt

	page     front.Page // of the source, read last
	read     int        // bytes
	idHeader string     // of the source
}

// compose adds letters for the dead records until the transaction is full. Its error says why a record has got none;
// the letters that it has added are still good.
func (m *mail) compose(ctx context.Context) (failed error) {
	for _, f := range m.dead.Records {
		for offset := f.First; offset <= f.Last && len(m.letters) < lettersMax && m.read < readMax; offset++ {
			r := front.Receipt{Queue: queueOf(m.dead), Offset: offset, Count: f.Count}
			switch letter, err := m.letter(ctx, r, f); {
			case err == nil:
				m.letters, m.receipts = append(m.letters, letter), append(m.receipts, r)
			case errors.Is(err, front.ErrStorage):
				failed = err
			default:
				return err
			}
		}
	}
	return failed
}

// letter returns the letter for one record. If a copy is wanted and is too large, it leaves out the original's headers,
// and then the whole copy. The message says what is missing.
func (m *mail) letter(ctx context.Context, r front.Receipt, f share.Failed) (front.Record, error) {
	message := limitMessage
	if f.Cause == share.Rejected {
		message = rejectedMessage
	}
	bare := func(note string) front.Record {
		return front.Record{Partition: new(r.Partition % int32(len(m.to.Partitions))),
			Headers: m.headers(r, message+note, f.Reason)}
	}

	letter := bare("")
	if !m.dead.DeadCopy {
		return letter, nil
	}

	original, err := m.original(ctx, r.Offset)
	if original == nil {
		return bare(" It no longer exists, and was not copied."), err
	}

	if original.ID != "" { // the read has taken it out of the headers
		if err := m.findIDHeader(ctx); err != nil {
			return letter, err
		}
		original.Headers = append(slices.Clip(original.Headers), front.Header{Name: m.idHeader, Value: []byte(original.ID)})
	}

	letter.Key, letter.Value = original.Key, original.Value
	letter.Headers = append(m.copied(original), letter.Headers...)
	if batchBytes(&letter) <= int(m.to.BatchBytesMax) {
		return letter, nil
	}

	letter.Headers = bare(" Its headers did not fit.").Headers // the letter may become the only copy of the value
	if batchBytes(&letter) <= int(m.to.BatchBytesMax) {
		return letter, nil
	}
	return bare(" It was too large to be copied."), nil
}

func (m *mail) findIDHeader(ctx context.Context) error {
	if m.idHeader != "" {
		return nil
	}

	ctx, cancel := m.step(ctx)
	defer cancel()
	source, err := m.c.Node.Topic(ctx, m.dead.Topic)
	m.idHeader = source.Dedup.Header
	return err
}

// copied returns the headers that a letter takes from its original. It renames those that could pass for its own, and
// those that would act on it: a message id would make the second letter of a record a duplicate.
func (m *mail) copied(original *front.Stored) (all []front.Header) {
	for _, h := range original.Headers {
		isMessageID := m.to.Dedup.WindowMs > 0 && h.Name == m.to.Dedup.Header
		if strings.HasPrefix(h.Name, headerPrefix) || h.Name == share.NotBeforeHeader || isMessageID {
			h.Name = headerPrefix + "original." + h.Name
		}
		all = append(all, h)
	}
	return all
}

func (m *mail) headers(r front.Receipt, message, reason string) []front.Header {
	all := []front.Header{
		{Name: headerPrefix + "topic", Value: []byte(r.Topic)},
		{Name: headerPrefix + "partition", Value: strconv.AppendInt(nil, int64(r.Partition), 10)},
		{Name: headerPrefix + "offset", Value: strconv.AppendInt(nil, r.Offset, 10)},
		{Name: headerPrefix + "group", Value: []byte(r.Group)},
		{Name: headerPrefix + "delivery.count", Value: strconv.AppendInt(nil, int64(r.Count), 10)},
		{Name: headerPrefix + "message", Value: []byte(message)},
	}

	// Only from feature level 6 on does a mirror's takeover record what this id has become.
	if m.to.QueueRules {
		all = slices.Insert(all, 1, front.Header{Name: topicIDHeader, Value: hex.AppendEncode(nil, r.ID[:])},
			front.Header{Name: incarnationHeader, Value: strconv.AppendInt(nil, r.Incarnation, 16)})
	}
	if reason != "" {
		all = append(all, front.Header{Name: headerPrefix + "reason", Value: []byte(reason)})
	}
	return all
}

// batchBytes is the size of a batch that has only this record.
func batchBytes(r *front.Record) int {
	record := batch.Record{Key: r.Key, Value: r.Value}
	for _, h := range r.Headers {
		record.Headers = append(record.Headers, batch.Header{Key: h.Name, Value: h.Value})
	}

	var b batch.Builder
	b.Add(record)
	return len(b.Done(0, -1, -1, -1))
}

// original returns the record at an offset, or nil if retention or compaction has removed it. Offsets must ascend.
func (m *mail) original(ctx context.Context, offset int64) (*front.Stored, error) {
	if offset >= m.page.Next.Offset {
		ctx, cancel := m.step(ctx)
		defer cancel()
		page, err := m.c.Node.Read(ctx, front.Position{Topic: m.dead.Topic, Partition: m.dead.Partition, Offset: offset},
			front.ReadOptions{MaxBytes: pageBytes, Uncommitted: true, TopicID: m.dead.ID})
		switch e, _ := errors.AsType[*front.Error](err); {
		case errors.Is(err, front.ErrOutOfRange) && offset < e.Start:
			page.Next.Offset = e.Start
		case err != nil:
			return nil, err
		case page.Next.Offset <= offset:
			return nil, fmt.Errorf("the leader does not show offset %d yet", offset)
		}

		m.page = page
		m.read += page.Bytes
	}

	i, found := slices.BinarySearchFunc(m.page.Records, offset, func(s front.Stored, offset int64) int {
		return cmp.Compare(s.At.Offset, offset)
	})
	if !found {
		return nil, nil
	}
	return &m.page.Records[i], nil
}
