package queueadmin

import (
	"context"
	"errors"

	"sekali/internal/front"
	"sekali/internal/share/deadletter"
)

var errNoLetterTopic = errors.New("the topic does not exist; create it with " + enableSetting + "=true")

// CheckLetterTopic returns why a topic cannot have dead letters now. What the caller may not read is not checked.
func CheckLetterTopic(ctx context.Context, c front.Caller, topic string) error {
	node, _ := c.NodeSettings(ctx)
	err := checkLetterTopic(ctx, c, node[prefixSetting], topic, "")

	nodeCreates := node["errors.deadletterqueue.auto.create.topics.enable"] == "true"
	willBeCreated := errors.Is(err, errNoLetterTopic) && nodeCreates
	if willBeCreated || errors.Is(err, front.ErrDenied) {
		return nil
	}
	return err
}

func checkLetterTopic(ctx context.Context, c front.Caller, prefix, topic, source string) error {
	if err := (deadletter.Policy{Prefix: prefix}).CheckName(topic, source); err != nil {
		return err
	}

	settings, err := c.Settings(ctx, topic)
	switch {
	case err == nil:
		return deadletter.CheckSettings(settings)
	case errors.Is(err, front.ErrNotFound):
		return errNoLetterTopic
	default:
		return err
	}
}
