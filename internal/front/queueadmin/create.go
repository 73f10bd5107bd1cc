package queueadmin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"sekali/internal/front"
	"sekali/internal/share"
	"sekali/internal/share/deadletter"
)

// The rights that Ensure needs beyond those of a worker.
const (
	groupRights = "DescribeConfigs and AlterConfigs on the group, Read on the topic, and Write on the " +
		"dead-letter topic"
	letterTopicRights = "DescribeConfigs on the dead-letter topic, and Create if that is missing"
)

// Ensure creates a queue with safe defaults and its dead-letter topic. One that exists keeps its progress, and gets the
// given settings, and if it is MadeByWorker also the defaults that it lacks. The queue itself is created last, so that
// it never exists without its settings, and a failed call can be repeated.
func Ensure(ctx context.Context, c front.Caller, queue, topic string, given map[string]string) (Ensured, error) {
	source, err := c.Topic(ctx, topic)
	if err != nil {
		return Ensured{}, err
	}
	exists, err := Exists(ctx, c, queue)
	if err != nil {
		return Ensured{}, err
	}

	own, err := c.GroupSettings(ctx, queue)
	if err != nil {
		return Ensured{}, explainDenial(err, groupRights)
	}

	result := Ensured{Created: !exists, completed: exists && MadeByWorker(own)}
	if exists {
		err = checkTopic(ctx, c, queue, topic)
	}
	if err == nil && result.completed {
		result.Shortfalls, err = startShortfalls(ctx, c, queue, own, given)
	}
	if err != nil {
		return Ensured{}, err
	}

	node, _ := c.NodeSettings(ctx) // without the right to read it, the prefix is not checked
	prefix := node[prefixSetting]
	letterTopic := cmp.Or(prefix, "dlq.") + queue

	settings := settingsFor(&source, letterTopic, exists, !exists || MadeByWorker(own), own, given)
	err = prepare(ctx, c, queue, prefix, &source, settings)
	if result.completed && isRefusal(err) && doesWithoutDefaults(own, given) {
		result.completed = false
		result.Shortfalls = append(result.Shortfalls, lacksDefaults+err.Error())

		settings = settingsFor(&source, letterTopic, true, false, own, given)
		err = prepare(ctx, c, queue, prefix, &source, settings)
	}
	if err != nil {
		return Ensured{}, err
	}

	if err := c.ConfigureGroup(ctx, queue, settings); err != nil {
		return Ensured{}, err
	}
	if err := awaitOrder(ctx, c, queue, settings); err != nil {
		return Ensured{}, err
	}

	if passesLettersUnasked(own, given) {
		result.Shortfalls = append(result.Shortfalls, passesLetters)
	}
	return result, c.BeginQueue(ctx, queue, topic)
}

// prepare has the settings checked, and makes the dead-letter topic that they name.
func prepare(ctx context.Context, c front.Caller, queue, prefix string, source *front.Topic,
	settings map[string]string) error {
	if err := c.CheckGroupSettings(ctx, queue, settings); err != nil {
		hasDelays := settings[share.BackoffSetting]+settings[share.BackoffMaxSetting]+settings[share.ParkSetting] != ""
		if hasDelays {
			err = explainLevel(err, source)
		}
		return explainDenial(err, groupRights)
	}

	name := strings.TrimSpace(settings[share.DeadTopicSetting])
	if name == "" {
		return nil
	}
	return explainDenial(ensureLetterTopic(ctx, c, prefix, name, source), letterTopicRights)
}

// isRefusal reports whether a repeat of the call would get the same error.
func isRefusal(err error) bool {
	return errors.Is(err, front.ErrDenied) || errors.Is(err, front.ErrInvalid) || errors.Is(err, front.ErrRejected)
}

// settingsFor returns all settings that Ensure writes. A queue that isNew gets the defaults.
func settingsFor(source *front.Topic, letterTopic string, exists, isNew bool,
	own, given map[string]string) map[string]string {
	usual := map[string]string{}
	if isNew {
		usual = defaults(letterTopic)
	}
	// Without the hold, retention could take a key's first record and leave the later ones.
	if source.QueueRules && (isNew || isTrue(given[share.OrderedSetting])) {
		usual[share.HoldSetting] = "true"
	}

	settings := maps.Clone(usual)
	maps.Copy(settings, own)
	if !exists { // settings outlive a deleted queue, whose start would make this one skip records
		maps.Copy(settings, usual)
	}
	if source.QueueRules && (isNew || own[share.TopicSetting] != "") {
		settings[share.TopicSetting] = source.Name
	}

	// Written back, these could undo a change of this moment.
	delete(settings, share.PausedSetting)
	for _, list := range share.FormerSettings {
		delete(settings, list)
	}

	maps.Copy(settings, given)
	return settings
}

// defaults retry a record for about 36 minutes.
func defaults(letterTopic string) map[string]string {
	return map[string]string{
		StartSetting: "earliest", "share.isolation.level": "read_committed",
		LimitSetting: "10", share.BackoffSetting: "5000", share.ParkSetting: "true",
		share.DeadTopicSetting: letterTopic, "errors.deadletterqueue.copy.record.enable": "true",
	}
}

// Exists reports whether there is such a queue. The name of a consumer group is an error.
func Exists(ctx context.Context, c front.Caller, queue string) (bool, error) {
	if _, err := c.QueueMembers(ctx, queue); !errors.Is(err, front.ErrNotFound) {
		return err == nil, err
	}

	groups, err := c.AvailableGroups(ctx) // the coordinator of this name has just responded
	if err != nil {
		return false, err
	}

	_, err = c.QueueMembers(ctx, queue) // another program may have created it meanwhile
	switch {
	case !errors.Is(err, front.ErrNotFound):
		return err == nil, err
	case slices.ContainsFunc(groups, func(g front.Group) bool { return g.Name == queue }):
		return false, invalid("%.300q is a consumer group, not a queue", queue)
	}
	return false, nil
}

// checkTopic rejects a topic that would be added to those of a queue.
func checkTopic(ctx context.Context, c front.Caller, queue, topic string) error {
	progress, err := c.QueueProgress(ctx, queue, false)
	if err != nil {
		return err
	}

	for _, t := range progress.Topics {
		if t.Topic == topic {
			return nil
		}
		if len(t.Partitions) > 0 && t.Partitions[0].StartOffset >= 0 { // otherwise the topic was deleted
			err = invalid("queue %.300q reads topic %q; for %q, create a queue with another name", queue, t.Topic, topic)
		}
	}
	return err
}

// ensureLetterTopic changes no topic that exists.
func ensureLetterTopic(ctx context.Context, c front.Caller, prefix, name string, source *front.Topic) error {
	why := checkLetterTopic(ctx, c, prefix, name, source.Name)
	_, unread := errors.AsType[*front.Error](why) // the topic's settings could not be read, so it has not been judged
	switch {
	case why == nil, unread:
		return why
	case !errors.Is(why, errNoLetterTopic):
		return invalid("dead letters cannot be written to %.300q: %v", name, why)
	}

	settings := deadletter.Settings(source)
	err := c.CreateTopic(ctx, front.NewTopic{Name: name, Partitions: 1, Replicas: -1, Settings: settings})
	if errors.Is(err, front.ErrExists) {
		return nil
	}
	return err
}
