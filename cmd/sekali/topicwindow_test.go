package main

import (
	"errors"
	"strings"
	"testing"

	"sekali/internal/cli/confirm"
	"sekali/internal/clock"
	"sekali/internal/cluster/status"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAlterSaysWhatAWindowDelaysOrLeavesOut(t *testing.T) {
	x := withDaemon(t)
	x.feeds("", exitOK, "topic create pay -p 2 --dedup 1h --set retention.ms=1m", "retention.ms=60000 removes no record")
	x.feeds("a:1\nb:2\n", exitOK, sendKeys)

	for _, step := range []struct {
		flags string
		code  int
		says  string
	}{
		{"--dedup 1d --set retention.ms=2d", exitOK, ""},
		{"--set retention.bytes=1GiB", exitOK, "removes no record within the window"},
		{"--set sekali.dedup.scope=partition", exitOK, "if it goes to another partition"},
		{"-p 5", exitFailed, "set the scope 'topic' first"},
		{"-p 5 --set sekali.dedup.scope=topic", exitOK, "to find the new partitions"},
		{"--set sekali.dedup.scope=partition", exitFailed, "use the scope 'topic' for another"},
		{"--dedup 2d --set sekali.dedup.max.ids=9", exitOK, "at most the newest 9"},
		{"--unset sekali.dedup.max.ids", exitOK, ""},
	} {
		code, said := x.feed("", strings.Fields("topic alter pay "+step.flags)...)
		if code != step.code || !strings.Contains(said, step.says) || (step.says == "" && said != "") {
			t.Errorf("%s: status %d, said %q; want %d and %q", step.flags, code, said, step.code, step.says)
		}
		x.feeds("a:1\nb:2\n", exitOK, sendKeys, "2 records were duplicates")
	}

	x.feeds("", exitOK, "topic alter pay --set sekali.dedup.header=id", `have the header "id"`)

	x.feeds("", exitOK, "topic create pay2 -p 1")
	x.feeds("a\n", exitOK, "produce pay2")
	x.feeds("", exitOK, "topic trim pay2 --before end --execute")
	x.feeds("", exitOK, "topic alter pay2 --dedup 1d", "has already deleted")
}

func TestANewWindowNamesWhatCompactionHasRemoved(t *testing.T) {
	x := withDaemon(t)
	const warning = "compaction has already removed"

	x.feeds("", exitOK, "topic create empty -p 1 --set cleanup.policy=compact")
	code, said := x.feed("", "topic", "alter", "empty", "--dedup", "1h")
	if code != exitOK || strings.Contains(said, warning) {
		t.Errorf("a topic without records: status %d, said %q", code, said)
	}

	x.feeds("", exitOK, "topic create balances -p 1 --set cleanup.policy=compact")
	x.feeds("ana:1\nana:2\n", exitOK, "produce balances -K :")
	x.feeds("", exitOK, "topic alter balances --dedup 1h", warning)
	x.feeds("", exitOK, "topic alter balances --dedup 2h", warning)
	x.feeds("", exitOK, "config set --topic balances sekali.dedup.window.ms=3h", warning)
}

func TestTheWaitForAWindowEndsWithTheLastNode(t *testing.T) {
	reading := func(partition, help string) []status.Finding {
		return []status.Finding{{Kind: status.KindIDsRebuilding, Partition: partition, Help: help}}
	}

	for name, c := range map[string]struct {
		second status.Report
		over   bool
	}{
		"done":                 {status.Report{Revision: 7}, true},
		"not told yet":         {status.Report{Revision: 6}, false},
		"cut off":              {status.Report{Revision: 6, NotReady: "fenced"}, true},
		"reading":              {status.Report{Revision: 7, Findings: reading("pay-1", "")}, false},
		"reads another topic":  {status.Report{Revision: 7, Findings: reading("pay-1-0", "")}, true},
		"waits for more space": {status.Report{Revision: 7, Findings: reading("pay-1", "free space")}, true},
	} {
		fill := windowFill{topic: "pay", io: streams{err: new(strings.Builder)}, clock: clock.Real()}
		if over := fill.see([]*status.Report{{Revision: 7}, &c.second}, nil); over != c.over {
			t.Errorf("%s: over is %t", name, over)
		}
	}
}

func TestTheWaitForAWindowFailsIfStalledOrInterrupted(t *testing.T) {
	fill := windowFill{topic: "pay", io: streams{err: new(strings.Builder)}, clock: clock.Real()}
	ok(t, fill.await(func() error { return errNoStatus }))
	if err := fill.await(func() error { return errInterrupted }); !errors.Is(err, errInterrupted) {
		t.Errorf("after an interrupt: %v", err)
	}

	stalled := status.Finding{Kind: status.KindIDsRebuilding, Partition: "pay-0", Help: "free space"}
	err := fill.await(func() error {
		fill.see([]*status.Report{{Findings: []status.Finding{stalled}}}, nil)
		return nil
	})
	if err == nil {
		t.Fatal("a stalled fill is no error")
	}

	const own, scope = kmsg.ConfigSourceDynamicTopicConfig, "sekali.dedup.scope"
	change := confirm.Change{Source: own, Values: map[string]*string{idWindowSetting: new("1d"), scope: new("partition")}}
	window := change.Window([]kadm.Config{{Key: scope}, {Key: idWindowSetting, Value: new("5000"), Source: own}})

	said := (&topicAlterCmd{Name: "pay", Partitions: 3}).unfilledError(window, err).Error()
	for _, want := range []string{"free space", "No partition", "alter pay --unset " + scope, idWindowSetting + "=5000"} {
		if !strings.Contains(said, want) {
			t.Errorf("%q lacks %q", said, want)
		}
	}
}
