package queueadmin

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"sekali/internal/front"
	"sekali/internal/share"
	"sekali/internal/share/deadletter"
)

// Copy is the record of a letter in a dead-letter topic. The zero value stands for none.
type Copy struct {
	At      front.Position
	Written time.Time
	Whole   bool // it has all of the original

	// Unproven says that it has no topic id. If the letter's own record is deleted, this may be one for the same offset
	// of a deleted topic with the same name, and nothing that is stored tells the two apart.
	Unproven bool
}

// replaces reports whether c is later than another record for the same letter. The latest is the letter's own record,
// and any other is from before a reset.
func (c Copy) replaces(other Copy) bool {
	if c.At.Topic == other.At.Topic && c.At.Partition == other.At.Partition {
		return c.At.Offset > other.At.Offset
	}
	return !c.Written.Before(other.Written)
}

// identity leaves out what only describes a letter.
func identity(l Letter) Letter {
	return Letter{Topic: l.Topic, Partition: l.Partition, Offset: l.Offset, Count: l.Count}
}

// CheckCopies returns, for each letter, why a dead-letter topic has no copy that RedriveCopies would append without
// anyone's consent, or nil if it has one. It fails if that topic does not keep its records for good.
func CheckCopies(ctx context.Context, c front.Caller, queue, topic string, letters []Letter) (map[Letter]error, error) {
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
	copies, err := findCopies(ctx, c, queue, own, letters)
	if err != nil {
		return nil, err
	}

	faults := map[Letter]error{}
	for _, l := range letters {
		switch found := copies[identity(l)]; {
		case !found.Whole || found.At.Topic != topic:
			faults[l] = errNoWholeCopy
		case found.Unproven:
			faults[l] = errUnprovenCopy
		}
	}
	return faults, nil
}

var (
	errNoWholeCopy  = errors.New("has no whole copy")
	errUnprovenCopy = errors.New("was written below feature level 6, so its copy has no topic id; redrive or dismiss it")
)

// sources has the topics that a queue reads, by name.
type sources map[string]source

type source struct {
	ids    []string // its share.TopicIDs
	level6 bool     // of the cluster
}

// add looks a topic up, unless it is known. settings are those of the queue.
func (s sources) add(ctx context.Context, c front.Caller, topic string, settings map[string]string) error {
	if _, known := s[topic]; known {
		return nil
	}

	t, err := c.Topic(ctx, topic)
	if err != nil {
		return err
	}
	s[topic] = source{share.TopicIDs(t.ID, settings[share.FormerIDsSetting]), t.QueueRules}
	return nil
}

// copyIn describes the record of a dead-letter topic that names l. It reports false if the record has the id of
// another topic.
func (s sources) copyIn(stored *front.Stored, l Letter) (_ Copy, mayBeOwn bool) {
	id := deadletter.TopicID(&stored.Record)
	_, whole := deadletter.Original(&stored.Record)

	found := Copy{At: stored.At, Written: stored.Time, Whole: whole, Unproven: id == ""}
	return found, found.Unproven || slices.Contains(s[l.Topic].ids, id)
}

// findCopies finds letters in the present and former dead-letter topics of a queue with these settings, and returns
// them by identity. With ErrDenied it returns what the other topics have.
func findCopies(ctx context.Context, c front.Caller, queue string, settings map[string]string,
	letters []Letter) (map[Letter]Copy, error) {
	wanted := map[Letter]int64{}
	s := &search{c: c, queue: queue, sources: sources{}}
	s.wants = func(l Letter) (incarnation int64, ok bool) {
		incarnation, ok = wanted[l]
		return incarnation, ok
	}

	for _, l := range letters {
		wanted[identity(l)] = l.Incarnation
		if err := s.sources.add(ctx, c, l.Topic, settings); err != nil {
			return nil, err
		}
	}
	if err := s.open(ctx, settings); err != nil {
		return nil, err
	}

	copies := map[Letter]Copy{}
	for _, l := range letters {
		found, err := s.find(ctx, l)
		if err != nil {
			return nil, err
		}
		copies[identity(l)] = found.Copy
	}

	var denied error
	for _, err := range s.unreadable {
		if errors.Is(err, front.ErrDenied) {
			denied = err
		}
	}

	// A topic that may not be read matters, unless the present one has a whole copy of every letter.
	present := strings.TrimSpace(settings[share.DeadTopicSetting])
	for _, found := range copies {
		settled := found.Whole && found.At.Topic == present
		if denied != nil && !settled {
			return copies, denied
		}
	}
	return copies, nil
}
