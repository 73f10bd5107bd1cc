package sekali

import (
	"context"
	"time"

	"sekali/internal/front/queueadmin"
)

// Dismiss closes these letters for good, without a delivery, as when their work was done by hand. The dead-letter topic
// keeps its records. The call is safe to repeat after any error, and after nil none of the letters is open. It
// closes none if a letter needs [Letter.AssumeSameTopic] and lacks it.
func (db *DB) Dismiss(ctx context.Context, queue string, letters ...Letter) error {
	_, err := queueadmin.Dismiss(ctx, db.caller, queue, chosenLetters(letters))
	return err
}

// RedriveCopies is [DB.Redrive], but where the original is gone it appends the letter's copy to the original's
// partition, exactly once. The copy has the original's key, value, headers and id, and the header sekali-redriven.
// Every reader of the topic sees it as a new record, so ask [DB.OtherReaders] first. [DB.Letters] lists such
// letters with [LetterOptions.WithGone].
//
// It needs the rights to write to the topic and to read the dead-letter topic, and transactional ids that begin with
// the queue's name and a dot. A letter without a whole copy stays open, which is [ErrRejected]. So does one
// whose copy needs [Letter.AssumeSameTopic].
func (db *DB) RedriveCopies(ctx context.Context, queue string, letters ...Letter) error {
	_, err := queueadmin.RedriveCopies(ctx, db.caller, queue, chosenLetters(letters))
	return err
}

// OtherReaders names the groups and queues, beside this queue, that have a position in a topic, as far as the caller
// may describe them. A reader that stores no position is not known.
func (db *DB) OtherReaders(ctx context.Context, queue, topic string) ([]string, error) {
	return queueadmin.OtherReaders(ctx, db.caller, queue, topic)
}

func chosenLetters(letters []Letter) []queueadmin.Letter {
	chosen := make([]queueadmin.Letter, len(letters))
	for i, l := range letters {
		chosen[i] = queueadmin.Letter{Topic: l.At.Topic, Partition: l.At.Partition, Offset: l.At.Offset, Count: l.Count,
			Unproven: l.Unproven, AssumeSameTopic: l.AssumeSameTopic}
		if !l.Due.IsZero() {
			chosen[i].DueMs = l.Due.UnixMilli()
		}
	}
	return chosen
}

// dueTime returns the zero time for 0.
func dueTime(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}
