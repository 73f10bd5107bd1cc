package queueadmin

import (
	"context"
	"errors"
	"time"

	"sekali/internal/front"
	"sekali/internal/share/deadletter"
)

// foundCopy is the record of a letter in the dead-letter topic. The zero value stands for none.
type foundCopy struct {
	at      front.Position
	written time.Time
	whole   bool
}

// identity leaves out what only describes a letter.
func identity(l Letter) Letter {
	return Letter{Topic: l.Topic, Partition: l.Partition, Offset: l.Offset, Count: l.Count}
}

// KeptCopies returns the letters that RedriveCopies could append from a dead-letter topic. It fails if that topic does
// not keep its records for good.
func KeptCopies(ctx context.Context, c front.Caller, queue, topic string, letters []Letter) (map[Letter]bool, error) {
	settings, err := c.Settings(ctx, topic)
	if err != nil {
		return nil, err
	}
	if err := deadletter.CheckKeeps(settings); err != nil {
		return nil, err
	}

	copies, err := findCopies(ctx, c, queue, topic, letters)
	if err != nil {
		return nil, err
	}

	kept := map[Letter]bool{}
	for _, l := range letters {
		kept[l] = copies[identity(l)].whole
	}
	return kept, nil
}

// findCopies finds letters in a dead-letter topic, and returns them by identity. Of several alike, it takes the latest:
// the others are from before a reset, or of a deleted topic of that name.
func findCopies(ctx context.Context, c front.Caller, queue, topic string,
	letters []Letter) (map[Letter]foundCopy, error) {
	copies := map[Letter]foundCopy{}
	ids := map[string][16]byte{}
	for _, l := range letters {
		copies[identity(l)] = foundCopy{}
		if _, known := ids[l.Topic]; known {
			continue
		}

		source, err := c.Topic(ctx, l.Topic)
		if err != nil {
			return nil, err
		}
		ids[l.Topic] = source.ID
	}

	if topic == "" {
		return copies, nil
	}

	err := readLetters(ctx, c, topic, queue, func(l Letter, stored *front.Stored) {
		l = identity(l)
		latest, wanted := copies[l]
		if wanted && deadletter.MayBeOf(&stored.Record, ids[l.Topic]) && !stored.Time.Before(latest.written) {
			_, whole := deadletter.Original(&stored.Record)
			copies[l] = foundCopy{stored.At, stored.Time, whole}
		}
	})
	if errors.Is(err, front.ErrNotFound) {
		return copies, nil
	}
	return copies, err
}
