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
	"sekali/internal/front/fronttag"
	"sekali/internal/share"
)

// MadeByWorker reports whether a queue with these settings of its own has never had the defaults of Ensure. A worker
// that starts before the job which creates its queue makes such a one.
func MadeByWorker(own map[string]string) bool {
	return own[share.ParkSetting] == "" && own[feature.DeadCopySetting] == "" && own[share.DeadTopicSetting] == ""
}

// doesWithoutLetters reports whether a caller who may not make the dead-letter topic can still have what it has asked
// for, as released programs expect. An order cannot do without: a rejected record would be dropped, and its key go on.
func doesWithoutLetters(own, given map[string]string) bool {
	addsOrder := isTrue(given[share.OrderedSetting]) && !isTrue(own[share.OrderedSetting])
	return MadeByWorker(own) && MadeByWorker(given) && !addsOrder
}

// checkStart rejects a queue that a worker may have begun elsewhere than it is wanted to, since no setting can mend
// that. A call that asks for nothing new passes: it is that of a program which has been working with the queue.
func checkStart(ctx context.Context, c front.Caller, queue string, own, given map[string]string) error {
	merged := map[string]string{}
	maps.Copy(merged, own)
	maps.Copy(merged, given)
	if maps.Equal(merged, own) {
		return nil
	}

	progress, err := c.QueueProgress(ctx, queue)
	if err != nil {
		return err
	}

	began := "latest"
	if fronttag.Marked(&progress.UnknownTags) {
		began = "earliest"
	}
	began = cmp.Or(strings.TrimSpace(own[StartSetting]), began)

	wanted := cmp.Or(strings.TrimSpace(merged[StartSetting]), "earliest")
	if strings.EqualFold(began, wanted) {
		return nil
	}

	for _, t := range progress.Topics {
		for _, p := range t.Partitions {
			mayHaveSkipped := p.StartOffset > 0
			if mayHaveSkipped || (began == "earliest" && p.Lag != 0) {
				return invalid("a worker has made queue %.300q, which began at %.100s and not at %.100s, so it may have other "+
					"records than you expect; to go on from where it is, set its %s to the latter with sekali group alter, "+
					"and try again", queue, began, wanted, StartSetting)
			}
		}
	}
	return nil
}

// Compare holds a queue that is to be left as it is against the settings that were asked for. It returns the
// differences, and an error if the queue reads another topic or promises less.
func Compare(ctx context.Context, c front.Caller, queue, topic string, own, asked map[string]string) ([]string, error) {
	if err := checkTopic(ctx, c, queue, topic); err != nil {
		return nil, err
	}

	asked = maps.Clone(asked)
	if isTrue(asked[share.OrderedSetting]) && isTrue(own[share.PassLettersSetting]) {
		asked[share.PassLettersSetting] = cmp.Or(asked[share.PassLettersSetting], "false")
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
