// Package initial creates the topics that a node's settings ask for at its start.
package initial

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"sekali/internal/front"
	"sekali/internal/storage/store"
)

// TopicsSetting lists the topics.
const TopicsSetting = "sekali.initial.topics"

// ParseTopics reads entries of the form NAME:PARTITIONS:REPLICAS[:CLEANUP_POLICY], with white space between them.
func ParseTopics(list string) (topics []front.NewTopic, _ error) {
	for entry := range strings.FieldsSeq(list) {
		topic, err := parseTopic(entry)
		if err != nil {
			return nil, fmt.Errorf("%.300q: %w", entry, err)
		}
		topics = append(topics, topic)
	}
	return topics, nil
}

func parseTopic(entry string) (t front.NewTopic, _ error) {
	parts := strings.Split(entry, ":")
	if len(parts) != 3 && len(parts) != 4 {
		return t, errors.New("write NAME:PARTITIONS:REPLICAS, and :compact after it for a compacted topic")
	}
	if err := store.CheckName(parts[0]); err != nil {
		return t, err
	}

	partitions, badPartitions := strconv.ParseUint(parts[1], 10, 31)
	replicas, badReplicas := strconv.ParseUint(parts[2], 10, 15)
	if badPartitions != nil || badReplicas != nil || partitions == 0 || replicas == 0 {
		return t, errors.New("partitions and replicas are numbers from 1 up")
	}
	t = front.NewTopic{Name: parts[0], Partitions: int32(partitions), Replicas: int16(replicas)}

	if len(parts) == 4 && parts[3] != "" {
		t.Settings = map[string]string{"cleanup.policy": parts[3]}
	}
	_, err := store.ParseTopic(t.Settings, store.TopicConfig{})
	return t, err
}

// CreateTopics creates those of a list that a single node lacks, each with one replica. It changes none that exists.
// A failure stops the start: the first write would otherwise create the topic without its partitions and its policy.
func CreateTopics(ctx context.Context, list string, as front.Caller) error {
	topics, err := ParseTopics(list)
	if err != nil {
		return fmt.Errorf("%s: %w", TopicsSetting, err)
	}

	for _, t := range topics {
		if _, err := as.Settings(ctx, t.Name); err == nil {
			continue
		}

		t.Replicas = 1
		if err := as.CreateTopic(ctx, t); err != nil {
			return fmt.Errorf("%s: %w", TopicsSetting, err)
		}
	}
	return nil
}
