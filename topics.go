package sekali

import (
	"context"
	"iter"

	"sekali/internal/front"
)

// Topic describes a topic.
type Topic struct {
	Name       string
	Partitions int32
}

// Topics lists by name the topics that the caller may describe, without the broker's internal ones.
func (db *DB) Topics(ctx context.Context) ([]Topic, error) {
	got, err := db.caller.Topics(ctx)
	var all []Topic
	for _, t := range got {
		if !t.Internal {
			all = append(all, Topic{t.Name, int32(len(t.Partitions))})
		}
	}
	return all, err
}

// DeleteTopic deletes a topic with its records, its message ids and the positions of all groups in it. If there is no
// such topic, the error is [ErrNotFound], and for a protected one [ErrProtected].
func (db *DB) DeleteTopic(ctx context.Context, name string) error {
	return db.caller.DeleteTopic(ctx, name)
}

// Bounds are the limits of a partition.
type Bounds struct {
	// Start is the oldest offset that is kept.
	Start Position

	// Stable is where the oldest open transaction begins, or else End. [DB.Follow] from here misses no record that
	// commits later.
	Stable Position

	// End is behind the last durable record, committed or not.
	End Position
}

// Bounds returns the limits of each partition of a topic, in the order of the partitions.
func (db *DB) Bounds(ctx context.Context, topic string) ([]Bounds, error) {
	got, err := db.caller.Bounds(ctx, topic)
	var all []Bounds
	for i, b := range got {
		p := int32(i)
		all = append(all, Bounds{Position{topic, p, b.Start}, Position{topic, p, b.Stable}, Position{topic, p, b.End}})
	}
	return all, err
}

// ReadTopic yields the committed records of a topic, one partition after another, each up to the [Bounds.End] that it
// had when the iteration began. It waits for open transactions that hold back some of them. If it fails, or ctx ends
// before the last record, its last pair has the error, such as [ErrPending].
//
// Inside a transaction, it does not yield what that transaction has appended.
func (db *DB) ReadTopic(ctx context.Context, topic string) iter.Seq2[Stored, error] {
	return sequence(ctx, func(yield func(Stored, error) bool) error { return db.readTopic(ctx, topic, yield) })
}

func (db *DB) readTopic(ctx context.Context, topic string, yield func(Stored, error) bool) error {
	t, err := db.caller.Topic(ctx, topic)
	if err != nil {
		return err
	}
	bounds, err := db.Bounds(ctx, topic)
	if err != nil {
		return err
	}

	for _, b := range bounds {
		if b.Start.Offset >= b.End.Offset {
			continue
		}

		// With the id, the scan fails rather than read a new topic of the same name.
		s := scan{at: Position{topic, b.Start.Partition, -1}, until: b.End.Offset, o: front.ReadOptions{TopicID: t.ID}}
		if more, err := s.copies(ctx, db, yield); err != nil || !more {
			return err
		}
	}
	return nil
}
