package main

import (
	"os"
	"strings"
	"testing"

	"sekali/internal/share/grouphold"
	"sekali/sekalitest"
)

const holdBilling = "group alter billing --set " + grouphold.EnableSetting + "=true"

func TestAHoldSaysWhatItHolds(t *testing.T) {
	t.Parallel()
	x := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("pay", 1)))
	const list = "group alter billing --set " + grouphold.TopicsSetting

	x.feeds("", exitFailed, list+"=pay", "also set "+grouphold.EnableSetting+"=true")
	x.feeds("", exitOK, holdBilling, "billing has no offsets yet, so it holds no topic", grouphold.TopicsSetting+"=TOPIC")
	x.feeds("", exitFailed, list+"=pay*", grouphold.TopicsSetting, "give names with commas")
	x.feeds("", exitOK, list+"=pya", "there is no topic pya")
	x.shows("retention by time waits for billing in pay", strings.Fields(list+"=pay")...)

	x.must(strings.Fields("group alter billing --unset " + grouphold.EnableSetting)...)
	x.prints("group settings", "GROUP SETTING VALUE SOURCE")

	x.must(strings.Fields("queue create q --topic pay")...)
	x.feeds("", exitFailed, "group alter q --set "+grouphold.EnableSetting+"=true", "sekali.share.hold.enable=true")
}

func TestAHoldNamesThePartitionsThatAWorkerWouldSkip(t *testing.T) {
	t.Parallel()
	x := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("pay", 3)))
	const hold = holdBilling + " --set " + grouphold.TopicsSetting + "=pay"
	x.feeds("", exitOK, hold, "no offset in pay:0,1,2", "auto.offset.reset=earliest")

	const advice = "group reset-offsets billing --topic pay:0,2 --to-earliest --execute"
	x.must(strings.Fields("group reset-offsets billing --topic pay:1 --to-latest --execute")...)
	x.feeds("", exitOK, hold, advice)

	x.must(strings.Fields(advice)...)
	if _, _, said := x.run(strings.Fields(hold)...); said != "" {
		t.Errorf("a group with all offsets is told %q", said)
	}
}

func TestAHoldWithoutAGroupIsDescribedAndDeleted(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		x := toolsOf(t, sekalitest.Start(t, sekalitest.Nodes(nodes), sekalitest.Topic("pay", 1)))
		x.feeds("a\n", exitOK, "produce pay")
		x.shows("billing does not exist yet", strings.Fields(holdBilling+" --set "+grouphold.TopicsSetting+"=pay")...)
		x.must(strings.Fields("topic alter pay --set retention.ms=1")...)
		x.comesToShow("delete-offsets for this topic, which releases no other", "cluster", "status")
		x.comesToShow("--topic pay:0 --to-earliest", "cluster", "status")

		x.shows("retention by time waits for billing in pay", "group", "describe", "billing")
		x.feeds("", exitOK, "group delete billing --dry-run", "ends the hold of billing in pay")
		x.feeds("", exitOK, "group delete billing", "ends the hold of billing in pay")
		x.comesToShow(grouphold.TopicsSetting+" - group", "group", "settings", "billing")
		x.refused("no such group", "group", "delete", "billing")
	}
}

// The commands are the advice of the finding for a held topic in which the group has no offset.
func TestAHoldNamesItsWholeListAndLeavesOneTopic(t *testing.T) {
	t.Parallel()
	x := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("a", 1), sekalitest.Topic("b", 1), sekalitest.Topic("pay", 1)))
	x.must(strings.Fields("group reset-offsets billing --topic pay --to-offset 0 --execute")...)
	x.prints(holdBilling+" --set "+grouphold.TopicsSetting+"=a,b",
		"changed 2 settings of billing retention by time waits for billing in a, b, pay")

	const forget = "group delete-offsets billing --topic a --execute"
	const advice = "group reset-offsets billing --topic a --to-earliest --execute"
	x.refused("repeat this command after: sekali "+advice, strings.Fields(forget)...)
	x.must(strings.Fields(advice)...)
	x.must(strings.Fields(forget)...)
	x.shows("waits for billing in b, pay", "group", "describe", "billing")
	x.refused("see: sekali group describe billing", strings.Fields(forget)...)

	x.must("group", "alter", "billing", "--set", grouphold.TopicsSetting+"="+grouphold.All)
	x.refused("run: sekali group alter billing --unset "+grouphold.TopicsSetting, strings.Fields(forget)...)
}

// fallBehind leaves billing with one of three records read. Each record has a segment.
func (x *tools) fallBehind(topicFlags string) {
	x.must(strings.Fields("topic create pay --partitions 1 --set internal.segment.bytes=1024" + topicFlags)...)
	for range 3 {
		x.feeds(strings.Repeat("x", 900)+"\n", exitOK, "produce pay")
	}
	x.must(strings.Fields("group reset-offsets billing --topic pay --to-offset 1 --execute")...)
	x.must(strings.Fields(holdBilling)...)
}

// wantHeld lets everything expire, and requires that billing gets the two records which it has not read.
func (x *tools) wantHeld() {
	x.must(strings.Fields("topic alter pay --set retention.ms=1")...)
	x.comesToShow(`group "billing" has not committed offset 1`, "cluster", "status")

	got := x.must(strings.Fields("consume pay --group billing --exit-at-end")...)
	if lines := strings.Count(got, "\n"); lines != 2 {
		x.t.Errorf("the group gets %d records", lines)
	}
}

const noRebalanceDelay = "--set=group.initial.rebalance.delay.ms=0"

func TestARestoreKeepsTheHoldOfAGroup(t *testing.T) {
	serve := restoredFrom(t, func(x *tools) { x.fallBehind("") }, "listeners=PLAINTEXT://127.0.0.1:0")

	x := &tools{t, startDaemon(t, append(serve, noRebalanceDelay)...)}
	defer x.d.stop(t)
	x.wantHeld()
}

func TestARestoreFromTheBucketKeepsTheHoldOfAGroup(t *testing.T) {
	s := newTieredSite(t)
	x := s.serve("data", -1)
	x.fallBehind(" --set remote.storage.enable=true --set local.retention.bytes=0")
	s.uploaded(x)
	s.offline(exitOK, s.url, "backup", s.in("data"), "--to-tier")
	x.d.stop(t)
	ok(t, os.RemoveAll(s.in("data")))

	s.offline(exitOK, s.url, "restore", s.url, s.in("new"))
	x = s.serve("new", -1)
	defer x.d.stop(t)
	x.must("tier", "claim", "--execute")
	x.wantHeld()
}
