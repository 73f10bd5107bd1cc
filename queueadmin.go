package sekali

import (
	"context"
	"strings"
	"time"

	"sekali/internal/clock"
	"sekali/internal/front/queueadmin"
	"sekali/internal/share"
)

// EnsureQueue creates a queue for a topic, with the dead-letter topic dlq.QUEUE. Unless settings say otherwise, it
// begins at the oldest record, and delivers each committed one up to 10 times, with a backoff that doubles from 5
// seconds to 15 minutes. Retention by time waits for the records that a new queue has not finished.
//
// A queue that exists gets the given settings, and keeps its others and its progress. If a worker has made it by naming
// it, it also gets those of the defaults that it lacks. Another topic than the queue's is [ErrInvalid], and so is
// another start than that worker has given it. Where the queue stays weaker than a new one in something that the
// call does not name, it logs a warning.
func (db *DB) EnsureQueue(ctx context.Context, queue, topic string, settings map[string]string) error {
	ensured, err := queueadmin.Ensure(ctx, db.caller, queue, topic, settings)
	if err != nil {
		return err
	}

	for _, warning := range ensured.Warnings() {
		db.log.Warn("sekali: the queue promises less than a new one", "queue", queue, "reason", warning)
	}
	for _, warning := range queueadmin.OrderWarnings(ctx, db.caller, topic, settings) {
		db.log.Warn("sekali: the topic can break the order of its queue", "queue", queue, "reason", warning)
	}
	return nil
}

// ConfigureQueue gives a queue these settings, such as errors.deadletterqueue.topic.name, and keeps its others. The
// queue need not exist yet. It logs a warning if dead letters cannot be written to the topic that it names.
func (db *DB) ConfigureQueue(ctx context.Context, group string, settings map[string]string) error {
	err := db.caller.ConfigureGroup(ctx, group, settings)
	if topic := strings.TrimSpace(settings[share.DeadTopicSetting]); err == nil && topic != "" {
		if err := queueadmin.CheckLetterTopic(ctx, db.caller, topic); err != nil {
			db.log.Warn("sekali: dead letters cannot be written", "queue", group, "topic", topic, "err", err)
		}
	}
	return err
}

// QueueInfo is the state of a queue, in all its partitions together.
type QueueInfo struct {
	// Depth counts the offsets that are not done, including transaction markers that the queue has not reached. It is -1
	// while a partition has no leader, or if it would be 0 but the queue reads a topic that you may not describe.
	Depth int64

	// Oldest is the age of the oldest record that is not done. It is 0 if there is none, and negative if records
	// may wait but none of them can be dated.
	Oldest time.Duration

	// These records are part of the Depth.
	Locked  int64 // with a worker
	Claimed int64 // accepted in an open transaction
	Delayed int64 // waiting for their time
	Held    int64 // passed over by an ordered queue, and waiting for an earlier record with their key
	Parked  int64 // waiting for a redrive, without a dead letter
	Dead    int64 // given up, and waiting for their dead letters to be written

	// These are not.
	Letters int64 // with a dead letter that was neither redriven nor dismissed
	Dropped int64 // given up without one, since the last reset

	// Workers counts the members, of which one DB is one. Waiting are those that wait for records.
	Workers, Waiting int

	// Ordered is [QueueOptions.Ordered]. WaitingKeys are then the 20 keys that hold up most records.
	Ordered     bool
	WaitingKeys []WaitingKey

	// Paused is set from [DB.PauseQueue] until [DB.ResumeQueue], if the caller may read the Settings.
	Paused bool

	// Settings are those that the queue has been given, or nil if the caller may not read them.
	Settings map[string]string
}

// DescribeQueue returns the state of a queue, or [ErrNotFound].
func (db *DB) DescribeQueue(ctx context.Context, queue string) (QueueInfo, error) {
	q, err := queueadmin.Describe(ctx, db.caller, queue, clock.Real().Wall())
	if err != nil {
		return QueueInfo{}, err
	}
	return QueueInfo{Depth: q.Depth, Oldest: clock.Millis(q.OldestMs), Locked: q.Locked, Claimed: q.Claimed,
		Delayed: q.Delayed, Parked: q.Parked, Dead: q.Dead, Letters: q.Letters, Dropped: q.Dropped,
		Workers: q.Workers, Waiting: q.Waiting, Settings: q.Settings, Paused: q.Paused,
		Held: q.Held, Ordered: q.Ordered, WaitingKeys: waitingKeysOf(q)}, nil
}

// Letter is a record that a queue has given up. It is open until [DB.Redrive] or [DB.Dismiss].
type Letter struct {
	At    Position // of the original
	Count int      // of its last delivery

	// Reason is empty if the caller may not read the dead-letter topic, and for a parked record unless its due time is
	// malformed.
	Reason string

	// Gone says that the original is deleted, so that only [DB.RedriveCopies] can deliver the record again.
	Gone bool

	// Unproven says that the letter was written below feature level 6, without its topic's id. Its reason and its copy
	// may then be those of a deleted topic with the same name.
	Unproven bool

	// AssumeSameTopic is for the caller to set, who thereby vouches that they are not. Without it, [DB.RedriveCopies]
	// appends no such copy, and [DB.Dismiss] rejects a letter that is Unproven.
	AssumeSameTopic bool

	// Key has the first 512 bytes of the record's key. It is empty if the record has none, or cannot be read.
	Key string

	// Due is set if the record has not been given up, but backs off until then; see [LetterOptions.WithDelayed].
	Due time.Time
}

// LetterOptions are the options of [DB.Letters]. The zero value chooses all that [DB.Redrive] can close.
type LetterOptions struct {
	// Reason chooses the letters whose reason contains this text.
	Reason string

	// Limit, if above 0, bounds their number.
	Limit int

	// WithGone also chooses the letters whose originals are gone, for [DB.RedriveCopies] or [DB.Dismiss], and the records
	// that are parked for a malformed due time.
	WithGone bool

	// Key, unless it is empty, chooses the letters with exactly this key.
	Key string

	// WithDelayed also chooses the records that back off after a failure or a postponement, unless Reason is set.
	// [DB.Redrive] ends their delay. [DB.Dismiss] finishes them, and is [ErrRejected] if one has ceased to back off.
	WithDelayed bool
}

// Letters lists the records that are parked or have an open dead letter.
func (db *DB) Letters(ctx context.Context, queue string, o LetterOptions) ([]Letter, error) {
	filter := queueadmin.Filter{Reason: o.Reason, Limit: o.Limit, Redrivable: !o.WithGone, Key: o.Key,
		Delayed: o.WithDelayed}
	plan, err := queueadmin.List(ctx, db.caller, queue, filter)
	if err != nil {
		return nil, err
	}

	out := make([]Letter, len(plan.Letters))
	for i, l := range plan.Letters {
		out[i] = Letter{At: Position{l.Topic, l.Partition, l.Offset}, Count: l.Count, Reason: l.Reason, Gone: l.Gone,
			Unproven: l.Unproven, Key: string(l.Key), Due: dueTime(l.DueMs)}
	}
	return out, nil
}

// Redrive delivers the records of these letters again, to this queue alone, each with a new allowance of deliveries. A
// letter is redriven at most once, so the call is safe to repeat after any error. After nil, none of the letters waits.
//
// A letter stays open if its original is gone, or if its record is parked for a malformed due time and so could be
// delivered early. That is [ErrRejected], after the others are redriven.
func (db *DB) Redrive(ctx context.Context, queue string, letters ...Letter) error {
	_, err := queueadmin.Redrive(ctx, db.caller, queue, chosenLetters(letters))
	return err
}
