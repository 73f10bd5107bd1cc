package sekali

import (
	"context"
	"time"

	"sekali/internal/front/queueadmin"
)

// QueueOptions are the options of [DB.EnsureQueueWith]. A field that is false changes nothing in a queue that exists.
type QueueOptions struct {
	// Ordered delivers a record only when every earlier one of its partition with the same key is finished. A record that
	// is with a worker, backs off or has an open dead letter holds up its own key and no other. Records with a nil key
	// have no order. On a cluster it needs feature level 6.
	//
	// If the topic has several partitions, all its producers must hash keys as [DB.Append] does. The call logs a warning
	// of that, and of a compacted topic.
	Ordered bool

	// PassLetters lets a key of an ordered queue go on behind its dead letter, without waiting for a redrive.
	PassLetters bool

	// Settings are those of [DB.EnsureQueue].
	Settings map[string]string
}

// EnsureQueueWith is [DB.EnsureQueue] with options.
func (db *DB) EnsureQueueWith(ctx context.Context, queue, topic string, o QueueOptions) error {
	settings, err := queueadmin.WithOrder(o.Settings, o.Ordered, o.PassLetters)
	if err != nil {
		return err
	}
	return db.EnsureQueue(ctx, queue, topic, settings)
}

// WaitingKey is a key of an ordered queue behind whose first unfinished record others wait.
type WaitingKey struct {
	// Key is nil if the caller may not read the record, or it has been deleted.
	Key []byte

	// At is the position of that record, and State says what it is doing: "available", "locked", "claimed", "delayed",
	// "parked", "dead", or "letter" if it has an open dead letter.
	At    Position
	State string

	// Behind counts the records that wait for it, as far as the queue has read.
	Behind int64

	// Stalls says that the queue reads no further in this partition because so many records wait, most of them for this
	// key.
	Stalls bool

	// Count is that of the record's latest delivery, and Due when it returns if it is delayed. Reason is why that delivery
	// has failed. It is empty if the caller may not read the topic, or the coordinator has restarted or moved since.
	Count  int
	Due    time.Time
	Reason string
}

func waitingKeysOf(q *queueadmin.Queue) (all []WaitingKey) {
	for _, k := range q.WaitingKeys {
		at := Position{k.Topic, k.Partition, k.Offset}
		all = append(all, WaitingKey{Key: k.Key, At: at, State: k.State, Behind: k.Behind, Stalls: k.Stalls,
			Count: k.Count, Due: dueTime(k.DueMs), Reason: k.Reason})
	}
	return all
}
