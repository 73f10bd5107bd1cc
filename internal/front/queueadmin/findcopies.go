package queueadmin

import (
	"context"
	"errors"
	"strings"
	"time"

	"sekali/internal/front"
	"sekali/internal/share"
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

	own, err := c.GroupSettings(ctx, queue)
	if err != nil {
		return nil, err
	}
	copies, err := findCopies(ctx, c, queue, own, []string{topic}, letters)
	if err != nil {
		return nil, err
	}

	kept := map[Letter]bool{}
	for _, l := range letters {
		kept[l] = copies[identity(l)].whole
	}
	return kept, nil
}

// sourceIDs has the share.TopicIDs of a queue's topics, by name.
type sourceIDs map[string][]string

// add looks a topic up, unless it is known. settings are those of the queue.
func (ids sourceIDs) add(ctx context.Context, c front.Caller, topic string, settings map[string]string) error {
	if ids[topic] != nil {
		return nil
	}

	source, err := c.Topic(ctx, topic)
	if err != nil {
		return err
	}
	ids[topic] = share.TopicIDs(source.ID, settings[share.FormerIDsSetting])
	return nil
}

// findCopies finds letters in dead-letter topics, and returns them by identity. Of several alike, it takes the latest:
// the others are from before a reset.
func findCopies(ctx context.Context, c front.Caller, queue string, settings map[string]string, topics []string,
	letters []Letter) (map[Letter]foundCopy, error) {
	copies := map[Letter]foundCopy{}
	ids := sourceIDs{}
	for _, l := range letters {
		copies[identity(l)] = foundCopy{}
		if err := ids.add(ctx, c, l.Topic, settings); err != nil {
			return nil, err
		}
	}

	note := func(l Letter, stored *front.Stored) {
		l = identity(l)
		latest, wanted := copies[l]
		ofSource := deadletter.MayBeOf(&stored.Record, ids[l.Topic])

		if wanted && ofSource && !stored.Time.Before(latest.written) {
			_, whole := deadletter.Original(&stored.Record)
			copies[l] = foundCopy{stored.At, stored.Time, whole}
		}
	}

	var denied error
	for _, topic := range topics {
		switch err := readLetters(ctx, c, topic, queue, note); {
		case errors.Is(err, front.ErrDenied):
			denied = err
		case err != nil && !errors.Is(err, front.ErrNotFound):
			return nil, err
		}
	}

	// The present topic has the latest letters, so only a copy from there makes up for a topic that was not read.
	present := strings.TrimSpace(settings[LetterTopicSetting])
	for _, found := range copies {
		settled := found.whole && found.at.Topic == present
		if denied != nil && !settled {
			return nil, denied
		}
	}
	return copies, nil
}
