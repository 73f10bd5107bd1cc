package main

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/deadletter"
)

// checkDeadLetterTopic returns why a topic cannot have dead letters now. What the user may not read is not checked.
func checkDeadLetterTopic(ctx context.Context, adm *kadm.Client, topic string) error {
	var broker map[string]string
	if nodes, _ := adm.ListBrokers(ctx); len(nodes) > 0 {
		broker, _ = describedValues(adm.DescribeBrokerConfigs(ctx, nodes[0].NodeID))
	}
	policy := deadletter.Policy{Prefix: broker["errors.deadletterqueue.topic.name.prefix"]}
	if err := policy.CheckName(topic, ""); err != nil {
		return err
	}
	switch settings, err := describedValues(adm.DescribeTopicConfigs(ctx, topic)); {
	case err == nil:
		return deadletter.CheckSettings(settings)
	case errors.Is(err, kerr.UnknownTopicOrPartition) &&
		broker["errors.deadletterqueue.auto.create.topics.enable"] != "true":
		return errors.New("the topic does not exist; create it with errors.deadletterqueue.group.enable=true")
	}
	return nil
}

func describedValues(described kadm.ResourceConfigs, err error) (map[string]string, error) {
	values := map[string]string{}
	for _, r := range described {
		err = errors.Join(err, r.Err)
		for _, c := range r.Configs {
			values[c.Key] = textOf(c.Value)
		}
	}
	return values, err
}
