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

	copies, err := findCopies(ctx, c, queue, []string{topic}, letters)
	if err != nil {
		return nil, err
	}

	kept := map[Letter]bool{}
	for _, l := range letters {
		kept[l] = copies[identity(l)].whole
	}
	return kept, nil
}

// findCopies finds letters in dead-letter topics, and returns them by identity. Of several alike, it takes the latest:
// the others are from before a reset, or of a deleted topic of that name.
func findCopies(ctx context.Context, c front.Caller, queue string, topics []string,
	letters []Letter) (map[Letter]foundCopy, error) {
	copies := map[Letter]foundCopy{}
	sources := map[string]front.Topic{}
	for _, l := range letters {
		copies[identity(l)] = foundCopy{}
		if _, known := sources[l.Topic]; known {
			continue
		}

		source, err := c.Topic(ctx, l.Topic)
		if err != nil {
			return nil, err
		}
		sources[l.Topic] = source
	}

	note := func(l Letter, stored *front.Stored) {
		l = identity(l)
		latest, wanted := copies[l]

		// A mirror copies no topic ids, so a letter from before a takeover names the id that its topic had on the source.
		source := sources[l.Topic]
		ofSource := source.Mirrored || deadletter.MayBeOf(&stored.Record, source.ID)

		if wanted && ofSource && !stored.Time.Before(latest.written) {
			_, whole := deadletter.Original(&stored.Record)
			copies[l] = foundCopy{stored.At, stored.Time, whole}
		}
	}

	for _, topic := range topics {
		err := readLetters(ctx, c, topic, queue, note)
		if err != nil && !errors.Is(err, front.ErrNotFound) {
			return nil, err
		}
	}
	return copies, nil
}
