package main

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/share/grouphold"
	"sekali/sekalitest"
)

func TestGroupListDoesNotShowAnUnknownLagAsZero(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "orders", "--partitions", "2", "--set", "retention.ms=-1")
	x.fill("orders", 2, 10)
	x.must("consume", "orders", "--group", "g", "--exit-at-end")
	x.must("group", "delete-offsets", "g", "--topic", "orders:1", "--execute")

	if got := read[[]groupLoad](x, "group", "list", "--wide"); len(got) != 1 || got[0].Lag != -1 {
		t.Errorf("listed %+v, want the lag -1", got)
	}
}

func TestAResetSaysThatItCreatesItsGroup(t *testing.T) {
	t.Parallel()
	x := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("jobs", 1)))

	for name, want := range map[string]string{"payy --queue": "no queue payy, so", "biling": "no group biling, so"} {
		reset := "group reset-offsets " + name + " --topic jobs --to-earliest"
		x.feeds("", exitOK, reset, want)
		x.feeds("", exitOK, reset+" --execute", want)
		if _, _, said := x.run(strings.Fields(reset)...); strings.Contains(said, want) {
			t.Errorf("%s exists, but the reset says %q", name, said)
		}
	}
}

func TestAdviceKeepsANameOneWord(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "jobs", "--partitions", "1")
	advises := func(want string, words ...string) {
		t.Helper()
		_, _, said := command("", append([]string{words[0], words[1], "-b", x.d.addr}, words[2:]...)...)
		wantParts(t, x.withoutAddress(said), want)
	}

	const flags = "--topic jobs:0 --to-earliest --execute"
	for group, want := range map[string]string{
		"my group": "'my group' " + flags,
		"a'b$x":    `'a'\''b$x' ` + flags,
		"-g":       flags + " -- -g",
	} {
		advises("sekali group reset-offsets "+want, "group", "alter",
			"--set", grouphold.EnableSetting+"=true", "--set", grouphold.TopicsSetting+"=jobs", "--", group)
	}

	advises("", "topic", "create", "--set", "sekali.protected=true", "--", "-t")
	advises("sekali topic alter --set sekali.protected=false -- -t", "topic", "delete", "--yes", "--", "-t")
}

func TestConsumeSaysThatATransactionHoldsItBack(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "pay", "--partitions", "1")
	x.feeds("before\n", exitOK, "produce pay")
	importer := x.client(kgo.TransactionalID("import"))
	ok(t, importer.BeginTransaction())
	ok(t, importer.ProduceSync(t.Context(), &kgo.Record{Topic: "pay"}).FirstErr())
	x.feeds("after\n", exitOK, "produce pay")

	const want = `pay-0: the open transaction "import" holds back the records from offset 1 on`
	x.feeds("", exitOK, "consume pay --queue ending -e", want)

	var waiting []*process
	for _, flags := range []string{"--count 2", "--queue waiting"} {
		waiting = append(waiting, startProcess(t, "consume pay --timeout 2s "+flags+" -b "+x.d.addr))
	}
	for _, p := range waiting {
		p.await(want)
	}
}
