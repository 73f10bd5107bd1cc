package main

import (
	"fmt"
	"strings"
	"testing"

	"sekali/internal/front"
)

func TestAMissingDeadLetterTopicIsAFinding(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "t", "-p", "1", "--set", "retention.ms=-1") // fill writes old timestamps
	x.fill("t", 1, 1)
	x.must("group", "alter", "q", "--set=errors.deadletterqueue.topic.name=dlq.q")
	client, err := front.Connect(t.Context(), front.Remote{Addrs: []string{x.d.addr}})
	ok(t, err)
	defer client.Close()
	worker := client.As(front.Identity{})
	held, err := worker.Take(t.Context(), "q", "t", front.TakeOptions{})
	ok(t, err)
	ok(t, worker.Acknowledge(t.Context(), front.Reject, held.Receipts...))

	var advice string
	until(t, func() error {
		code, out, _ := x.run("cluster", "status")
		if _, advice, _ = strings.Cut(out, "run: sekali "); code == exitOK || advice == "" {
			return fmt.Errorf("status %d:\n%s", code, out)
		}
		return nil
	})
	advice, _, _ = strings.Cut(advice, "\n")
	x.must(strings.Fields(advice)...)
	x.must("cluster", "status", "--wait", "1m")
	x.shows("t 0 1 1 0 0 0 0", "group", "describe", "q")
}
