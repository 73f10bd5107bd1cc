// Package state keeps the keyed state of a worker: a compacted topic with one partition, and copies of it in memory.
//
// A copy changes only by reading committed records, also those of its own worker. So an abort or an unknown outcome
// leaves nothing to undo. Each transaction ends with a checkpoint, which names the group's offsets and a checksum of
// the whole state. A Table is a copy that matches the checksum, and a Keeper also compares the offsets.
//
// A transaction commits only if its records lie directly behind those that its copy has read. So no update is lost,
// even if two transactions of a group should ever run at once.
package state

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math"
	"time"

	"sekali/internal/front"
)

const (
	pageBytes = 4 << 20
	// markerWait is how long one read waits for the marker of a transaction that is ending.
	markerWait = 20 * time.Millisecond
	// freshReads is how often a topic is read from its start before it counts as wrong. During one read, compaction may
	// remove the deletion of a key that was read already.
	freshReads = 2

	needsTopic = "A state needs a topic of its own, with one partition and cleanup.policy=compact"
)

// ErrState is the kind of error for a state that cannot be trusted.
var ErrState = errors.New("sekali: the state cannot be trusted")

// Config describes a copy of a state.
type Config struct {
	Caller    front.Caller
	Topic     string
	MaxMemory int64
	Log       *slog.Logger
	CallWait  time.Duration // bounds each call to the broker, unless it is 0
}

// Table is a copy of a state. It is not safe for concurrent use.
type Table struct {
	Config
	contents
	point      checkpoint // that the contents have last matched
	partitions int        // of the topic
	warnAbove  int64      // of memory
	buffer     []byte
}

// NewTable returns a table that has read nothing. It takes the end of its topic only from a confirmed leader.
func NewTable(c Config) *Table {
	c.Caller = c.Caller.Confirmed()
	return newTable(c)
}

// newTable saves that round trip for a Keeper, whose transaction fails if its records do not follow the table's.
func newTable(c Config) *Table {
	return &Table{Config: c, contents: newContents(), warnAbove: c.MaxMemory / 5 * 4}
}

// Get returns a copy of a key's value, or nil.
func (t *Table) Get(key string) []byte { return t.entries.get(key).value() }

// All returns the keys and values as they are now.
func (t *Table) All() iter.Seq2[string, []byte] { return t.entries.all() }

// Update brings the table up to date with every transaction that has committed. It waits for one that has written to
// the topic and is still open there, since on a cluster its output may be readable already. After an error the table
// must not be read until an Update succeeds.
func (t *Table) Update(ctx context.Context) error {
	err := t.update(ctx)
	if errors.Is(err, front.ErrNotFound) { // a topic that is created by hand lacks the settings of a state
		return &front.Error{Kind: front.ErrNotFound, Message: fmt.Sprintf("there is no topic %q; check the name, or "+
			"start the worker whose State it is, which creates it", t.Topic)}
	}
	return err
}

func (t *Table) update(ctx context.Context) error {
	for {
		if current, err := t.catchUp(ctx); current || err != nil {
			return err
		}
		if err := t.load(ctx, 0); err != nil {
			return err
		}
	}
}

// load reads what can be read now, or else waits that long for a record, and verifies the result. If the contents do
// not match, it reads the whole topic again, which may take long.
func (t *Table) load(ctx context.Context, wait time.Duration) error {
	for fresh := 0; ; t.reset() {
		if err := t.checkStart(ctx); err != nil {
			return err
		}
		if !t.verified {
			fresh++
		}

		err := t.read(ctx, wait)
		switch {
		case hasMoved(err) && fresh < freshReads:
			continue
		case hasMoved(err):
			t.reset()
			return &front.Error{Kind: front.ErrUnavailable, Message: "the state changes while it is read: " + err.Error()}
		case err != nil:
			return err
		}

		switch wrong := t.match(); {
		case t.point.Group == "" && t.partitions != 1: // partitions that are added to a worker's state stay empty
			t.reset()
			return t.distrust("has %d partitions. %s", t.partitions, needsTopic)
		case wrong == nil:
			return nil
		case errors.Is(wrong, errNewer):
			return t.distrust("%v. Upgrade this program", wrong)
		case fresh >= freshReads:
			t.reset()
			return t.distrust("%v. Undo that, or restore a backup. %s", wrong, t.howToAccept())
		}
	}
}

// catchUp is Update without a load. It reports false if the table needs one.
func (t *Table) catchUp(ctx context.Context) (current bool, _ error) {
	end, err := t.findEnd(ctx)
	for reads := 0; err == nil && t.verified && t.next < end; reads++ {
		if reads > 1 {
			if end, err = t.awaitOpen(ctx, end); err != nil || !t.verified {
				break
			}
		}
		err = t.read(ctx, min(time.Duration(reads), 1)*markerWait)
	}

	if hasMoved(err) {
		t.reset()
		return false, nil
	}
	return err == nil && t.verified && t.match() == nil, err
}

// awaitOpen waits for a transaction that keeps the table from reading up to end. It returns how far to read then.
func (t *Table) awaitOpen(ctx context.Context, end int64) (int64, error) {
	none, err := t.Caller.AwaitRecords(ctx, t.position(), end)
	if none || err != nil {
		return t.next, err
	}

	now, err := t.findEnd(ctx) // a restore may have shortened the log
	return min(end, now), err
}

// findEnd returns where the topic ends, behind open transactions too. It drops what the table has read of another log.
func (t *Table) findEnd(ctx context.Context) (int64, error) {
	ctx, cancel := t.bounded(ctx)
	defer cancel()
	end, topic, err := t.Caller.End(ctx, t.position())
	if err != nil {
		return 0, err
	}

	epoch := topic.Partitions[0].LeaderEpoch
	if topic.ID != t.topicID || end < t.next {
		t.reset()
	} else if epoch != t.epoch {
		t.doubt()
	}
	t.topicID, t.epoch, t.partitions = topic.ID, epoch, len(topic.Partitions)
	return end, nil
}

// checkStart precedes the reads of a load. A trim makes the table start afresh, although its contents are still right:
// the worker is to report the loss now, and not at its next start.
func (t *Table) checkStart(ctx context.Context) error {
	asking, cancel := t.bounded(ctx)
	defer cancel()
	bounds, err := t.Caller.BoundsOf(asking, t.Topic, 0)
	if err != nil {
		return err
	}
	if bounds.Start > t.start {
		t.reset()
	}

	_, err = t.findEnd(ctx)
	t.start = bounds.Start
	return err
}

// read goes on until one response ends at the last stable offset that it names. Compaction removes a record only for a
// later one below that offset, so the result is the state at that offset.
func (t *Table) read(ctx context.Context, wait time.Duration) error {
	for ; ; wait = 0 {
		reading, cancel := t.bounded(ctx)
		page, err := t.Caller.Lend(reading, t.position(),
			front.ReadOptions{MaxBytes: pageBytes, Whole: true, TopicID: t.topicID, Wait: wait},
			front.Borrower{Take: t.apply, Until: math.MaxInt64, Buffer: &t.buffer})
		cancel()
		t.settle()
		if err != nil {
			return err
		}

		t.next = page.Next.Offset
		if t.memory > t.MaxMemory {
			t.reset()
			return t.tooLarge()
		}
		if t.next >= page.End {
			return nil
		}
	}
}

// match returns what is wrong with the contents, as the rest of a sentence about the topic.
func (t *Table) match() error {
	p, err := t.verify()
	if err != nil {
		return err
	}
	t.point, t.verified = p, true

	if t.memory > t.warnAbove {
		t.warnAbove = t.memory + t.MaxMemory/20
		t.Log.Warn("sekali: the state is near its MaxStateBytes; raise that option", "state", t.Topic,
			"bytes", t.memory, "limit", t.MaxMemory)
	}
	return nil
}

func (t *Table) reset() { t.contents, t.point = newContents(), checkpoint{} }

func (t *Table) position() front.Position { return front.Position{Topic: t.Topic, Offset: t.next} }

func (t *Table) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	if t.CallWait == 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, t.CallWait)
}

// hasMoved reports whether a read has failed because the log is not the one that the table has read.
func hasMoved(err error) bool {
	return errors.Is(err, front.ErrOutOfRange) || errors.Is(err, front.ErrRecreated)
}

func (t *Table) distrust(format string, args ...any) *front.Error {
	return &front.Error{Kind: ErrState, Message: fmt.Sprintf("topic %q %s", t.Topic, fmt.Sprintf(format, args...))}
}

func (t *Table) howToAccept() string {
	return fmt.Sprintf("Going on can repeat or skip records, and keeps any wrong or missing value. If you intend that, "+
		"run: echo %s | sekali produce %s --partition 0 --key %s", acceptValue, t.Topic, checkpointKey)
}

func (t *Table) tooLarge() *front.Error {
	return &front.Error{Kind: front.ErrTooLarge, Message: fmt.Sprintf("the state in topic %q needs more than its "+
		"MaxStateBytes of %d; raise that option", t.Topic, t.MaxMemory)}
}
