package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/base/shell"
	"sekali/internal/share"
)

// noteOpenLetters tells whoever trims a dead-letter topic that this closes no letter. It is advice, so it says nothing
// of the queues that cannot be described.
func noteOpenLetters(io streams, flags *clientFlags, topic string) {
	_ = flags.withClient(func(ctx context.Context, cl *kgo.Client) error {
		if !takesLetters(ctx, kadm.NewClient(cl), topic) {
			return nil
		}

		listed, _ := groupQuery{types: []string{share.Type}}.list(ctx, cl)
		queues, _ := describeQueues(ctx, cl, listed.Groups())
		for _, q := range queues {
			if slices.Contains(q.LetterTopics(), topic) && q.Letters > 0 {
				fmt.Fprintf(io.err, "Queue %s has %s. A trim closes none, and takes their reasons and copies. First "+
					"deliver them by %s, or give them up by %s\n",
					cell(q.Name), counted(int(q.Letters), "open letter", "open letters"),
					shell.Command("sekali queue redrive", q.Name, "--copy"), shell.Command("sekali queue dismiss", q.Name))
			}
		}
		return nil
	})
}

func takesLetters(ctx context.Context, adm *kadm.Client, topic string) bool {
	configs, _ := adm.DescribeTopicConfigs(ctx, topic)
	described, _ := configs.On(topic, nil)
	for _, c := range described.Configs {
		if c.Key == "errors.deadletterqueue.group.enable" {
			return strings.EqualFold(c.MaybeValue(), "true")
		}
	}
	return false
}
