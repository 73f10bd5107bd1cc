package queueadmin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sekali/internal/feature"
	"sekali/internal/front"
	"sekali/internal/share"
)

// Ensured is the result of Ensure.
type Ensured struct {
	Created bool

	// Shortfalls say how the queue promises less than a new one would, in what the call has not named. They are no
	// errors, because released programs make that call at each start.
	Shortfalls []string

	completed bool // a worker had made the queue, and it has the defaults now
}

const (
	lacksDefaults = "a worker has made the queue, so it has no dead letters and drops what a worker rejects, and it " +
		"cannot be completed: "
	passesLetters = "a key goes on behind its dead letter, because the queue has " + share.PassLettersSetting +
		"=true; sekali group alter changes that"
	completedLate = "a worker had made the queue; it has all its settings now, but they did not apply to the records " +
		"that it has delivered so far"
)

// Warnings returns all that the caller must pass on to its user.
func (e Ensured) Warnings() []string {
	all := slices.Clone(e.Shortfalls)
	if e.completed {
		all = append(all, completedLate)
	}
	return all
}

// MadeByWorker reports whether a queue with these settings of its own has never had the defaults of Ensure. A worker
// that starts before the job which creates its queue makes such a one.
func MadeByWorker(own map[string]string) bool {
	return own[share.ParkSetting] == "" && own[feature.DeadCopySetting] == "" && own[share.DeadTopicSetting] == ""
}

// doesWithoutDefaults reports whether a caller can have what it has asked for although the defaults are refused, as
// released programs expect. An order cannot do without letters: a rejected record would be dropped, and its key go on.
func doesWithoutDefaults(own, given map[string]string) bool {
	addsOrder := isTrue(given[share.OrderedSetting]) && !isTrue(own[share.OrderedSetting])
	return MadeByWorker(given) && !addsOrder
}

// passesLettersUnasked reports whether a queue's own settings weaken the order that a call asks for.
func passesLettersUnasked(own, given map[string]string) bool {
	_, named := given[share.PassLettersSetting]
	return isTrue(given[share.OrderedSetting]) && isTrue(own[share.PassLettersSetting]) && !named
}

// startShortfalls is CheckStart for Ensure. A call that asks for nothing new is that of a program which has been
// working with the queue, so it gets a shortfall and no error.
func startShortfalls(ctx context.Context, c front.Caller, queue string,
	own, given map[string]string) ([]string, error) {
	for name, value := range given {
		if own[name] != value {
			return nil, CheckStart(ctx, c, queue, own, given)
		}
	}

	difference, err := otherStart(ctx, c, queue, own, given)
	if difference == "" {
		return nil, err
	}
	return []string{difference}, nil
}

// CheckStart rejects a queue that a worker has begun elsewhere than it is wanted to, since no setting can mend that.
func CheckStart(ctx context.Context, c front.Caller, queue string, own, given map[string]string) error {
	difference, err := otherStart(ctx, c, queue, own, given)
	if difference == "" {
		return err
	}
	return invalid("%s; to go on from where it is, set its %s to the latter with sekali group alter, and try again",
		difference, StartSetting)
}

// otherStart describes how the start of a worker's queue differs from the wanted one, if that can matter.
func otherStart(ctx context.Context, c front.Caller, queue string, own, given map[string]string) (string, error) {
	began := cmp.Or(strings.TrimSpace(own[StartSetting]), "earliest")
	wanted := cmp.Or(strings.TrimSpace(given[StartSetting]), began)
	differs := !strings.EqualFold(began, wanted)

	progress, err := c.QueueProgress(ctx, queue, differs)
	if err != nil || !differs {
		return "", err
	}

	for _, t := range progress.Topics {
		for _, p := range t.Partitions {
			mayHaveSkipped := p.StartOffset > 0
			if mayHaveSkipped || (began == "earliest" && p.Lag != 0) {
				return fmt.Sprintf("a worker has made queue %.300q, which seems to have begun at %.100s and not at %.100s, "+
					"so it may have other records than you expect", queue, began, wanted), nil
			}
		}
	}
	return "", nil
}

// Compare holds a queue that is to be left as it is against the settings that were asked for. It returns the
// differences, and an error if the queue reads another topic or promises less.
func Compare(ctx context.Context, c front.Caller, queue, topic string, own, asked map[string]string) ([]string, error) {
	if err := checkTopic(ctx, c, queue, topic); err != nil {
		return nil, err
	}

	asked = maps.Clone(asked)
	if passesLettersUnasked(own, asked) {
		asked[share.PassLettersSetting] = "false"
	}

	var differences []string
	weaker := false
	for _, name := range slices.Sorted(maps.Keys(asked)) {
		has, wants := strings.TrimSpace(own[name]), strings.TrimSpace(asked[name])
		if has != wants {
			differences = append(differences, fmt.Sprintf("%s is %.100q and not %.100q", name, has, wants))
			weaker = weaker || promisesLess(name, has, wants)
		}
	}

	if weaker {
		return nil, invalid("queue %.300q exists, but its %s; sekali group alter changes that", queue,
			strings.Join(differences, ", and "))
	}
	return differences, nil
}

// promisesLess reports whether a setting could lose records or their order, which another value would keep.
func promisesLess(name, has, wants string) bool {
	switch name {
	case share.OrderedSetting, share.HoldSetting, share.ParkSetting, feature.DeadCopySetting:
		return isTrue(wants) && !isTrue(has)
	case share.PassLettersSetting:
		return isTrue(has) && !isTrue(wants)
	case share.DeadTopicSetting:
		return has == ""
	case feature.IsolationSetting:
		return strings.EqualFold(wants, "read_committed") && !strings.EqualFold(has, wants)
	}
	return false
}

// OrderWarnings names what in a topic could break the order that some settings ask for. It leaves out what the caller
// may not read.
func OrderWarnings(ctx context.Context, c front.Caller, topic string, settings map[string]string) (all []string) {
	if !isTrue(settings[share.OrderedSetting]) {
		return nil
	}

	if t, err := c.Topic(ctx, topic); err == nil && len(t.Partitions) > 1 {
		all = append(all, fmt.Sprintf("topic %s has %d partitions, and a key has its order only within one; unless you "+
			"use a topic with one partition, %s", topic, len(t.Partitions), share.PartitionerAdvice))
	}
	if own, _ := c.Settings(ctx, topic); strings.Contains(own["cleanup.policy"], "compact") {
		all = append(all, fmt.Sprintf("topic %s is compacted, so a key's unfinished record can be deleted once a later "+
			"one follows; give it cleanup.policy=delete", topic))
	}
	return all
}
