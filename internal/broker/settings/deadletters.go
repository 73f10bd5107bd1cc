package settings

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// deadLetters says which topics may get the dead letters of queues.
type deadLetters struct {
	prefix *string // nil: the default
	create bool
}

func deadLetterSettings() []Setting {
	return []Setting{
		shared(dynamic(boolean("errors.deadletterqueue.auto.create.topics.enable",
			"Create the dead-letter topic of a queue if it is missing.",
			func(c *Config) *bool { return &c.deadLetters.create }))),
		shared(dynamic(Setting{Name: "errors.deadletterqueue.topic.name.prefix", Type: kmsg.ConfigTypeString,
			Doc: "How the name of a dead-letter topic must begin; empty: in any way.",
			get: (*Config).DeadLetterPrefix,
			set: func(c *Config, v string) error {
				c.deadLetters.prefix = new(strings.TrimSpace(v))
				return nil
			}})),
	}
}

// DeadLetterPrefix begins the name of every topic that may get dead letters.
func (c *Config) DeadLetterPrefix() string {
	if c.deadLetters.prefix == nil {
		return "dlq."
	}
	return *c.deadLetters.prefix
}

// CreatesDeadLetterTopics reports whether a missing dead-letter topic is created.
func (c *Config) CreatesDeadLetterTopics() bool { return c.deadLetters.create }
