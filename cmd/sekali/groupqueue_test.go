package main

import (
	"strings"
	"testing"

	"sekali/internal/front"
)

func TestQueueCommands(t *testing.T) {
	x := withDaemon(t)
	words := strings.Fields
	x.must("topic", "create", "t", "-p", "1", "--set", "retention.ms=-1") // fill writes old timestamps
	x.fill("t", 1, 6)
	x.prints("consume t --queue q -n 2", "0 1")
	x.refused("needs --queue", words("consume t --group q -e")...)

	client, err := front.Connect(t.Context(), front.Remote{Addrs: []string{x.d.addr}})
	ok(t, err)
	defer client.Close()
	worker := client.As(front.Identity{})
	held, err := worker.Take(t.Context(), "q", "t", front.TakeOptions{})
	ok(t, err)
	x.prints("consume t --queue q -e", "3 4 5")
	x.shows("START END LAG LOCKED CLAIMED DEAD ERROR t 0 2 6 1 1 0 0", "group", "describe", "q")
	x.shows("q share Stable share 1 1", words("group list --type share --wide")...)
	x.shows("share.delivery.count.limit 5 broker", "group", "settings", "q")
	const reset, forget = "group reset-offsets q --all-topics --shift-by=2", "group delete-offsets q -t t --execute"
	for _, line := range []string{reset + " --execute", forget, "group delete q"} {
		x.refused("locked records", words(line)...)
	}
	ok(t, worker.Acknowledge(t.Context(), front.Release, held.Receipts...))

	x.shows("q t 0 2 4", words(reset+" --execute")...)
	x.prints("consume t --queue q -e", "4 5")
	x.refused("whole topics", words("group delete-offsets q -t t:0 --execute")...)
	x.shows("deleted", words(forget)...)
	x.prints("consume t --queue q -n 1", "0")
	x.must("group", "delete", "q")
	x.must(words("group reset-offsets q --queue -t t --to-offset 5 --execute")...)
	x.prints("consume t --queue q -e", "5")

	for _, flags := range []string{"u", "-g g", "-p 0", "--grep 1", "--from end"} {
		if code, _, errs := x.run(words("consume t " + flags + " --queue q")...); code == exitOK ||
			!strings.Contains(errs, "--queue") {
			t.Errorf("with %s: %d %s", flags, code, errs)
		}
	}
}

func TestQueueWarnsOfItsDeadLetterTopic(t *testing.T) {
	x := withDaemon(t)
	const set = "--set=errors.deadletterqueue.topic.name="
	x.must("topic", "create", "dlq.plain")
	x.must("topic", "create", "dlq.good", "--set", "errors.deadletterqueue.group.enable=true")
	x.refused("two underscores", "group", "alter", "q", set+"__a")
	for topic, want := range map[string]string{
		"": "", "dlq.good": "", "failed": `begin with "dlq."`, "dlq.a b": "name", "dlq.none": "does not exist",
		"dlq.plain": "needs the setting",
	} {
		code, _, errs := x.run("group", "alter", "q", set+topic)
		if code != exitOK || !strings.Contains(errs, want) || want == "" && errs != "" {
			t.Errorf("%q: %d %s", topic, code, errs)
		}
	}
}
