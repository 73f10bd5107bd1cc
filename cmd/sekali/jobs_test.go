package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"sekali/internal/testkit/slow"
)

var jobSettings = []string{"transaction.two.phase.commit.enable=true"}

// shows runs a command whose output has want in it, with any spacing.
func (x *tools) shows(want string, words ...string) {
	x.t.Helper()
	if got := x.must(words...); !strings.Contains(strings.Join(strings.Fields(got), " "), want) {
		x.t.Errorf("%v printed %q, want %q", words, got, want)
	}
}

// comesToShow repeats a command until its output has want in it.
func (x *tools) comesToShow(want string, words ...string) {
	x.t.Helper()

	// Some tests lock a queue's records for a minute, and a busy cluster may change its coordinator, which starts the
	// locks again. A record whose release was not stored by then comes free only with its lock.
	const patience = 3 * time.Minute
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		if _, got, _ := x.run(words...); strings.Contains(strings.Join(strings.Fields(got), " "), want) {
			return
		}
	}
	x.shows(want, words...)
}

// produceSays runs produce and returns its standard error.
func (x *tools) produceSays(input string, words ...string) string {
	x.t.Helper()
	code, _, errs := command(input, append([]string{"produce", "-b", x.d.addr}, words...)...)
	if code != exitOK {
		x.t.Fatalf("produce %v: %s", words, errs)
	}
	return errs
}

func routineJobs(t *testing.T, d *daemon) {
	t.Run("settings", func(t *testing.T) { settingsJobs(&tools{t, d}) })
	t.Run("offsets", func(t *testing.T) { offsetJobs(&tools{t, d}) })
	t.Run("transactions", func(t *testing.T) { transactionJobs(t, &tools{t, d}) })
	t.Run("ids", func(t *testing.T) { idJobs(&tools{t, d}) })
}

func TestRoutineJobsOnOneNode(t *testing.T) {
	x := withDaemon(t, jobSettings...)
	routineJobs(t, x.d)
	x.refused("the live nodes are 1", "topic", "move", "old", "--to", "2", "--execute")
}

func TestRoutineJobsOnACluster(t *testing.T) {
	slow.Test(t)
	nodes, _ := threeNodes(t)
	for _, n := range nodes {
		for _, s := range append(jobSettings, "transaction.state.log.num.partitions=2") {
			n.words = append(n.words, "--set", s)
		}
		n.start()
	}
	nodes[0].run("", "cluster", "info", "--wait", "1m")
	x := &tools{t, &daemon{addr: nodes[1].addr}}
	routineJobs(t, x.d)

	x.must("topic", "create", "moving", "-p", "2", "-r", "1")
	x.produceSays("a\n", "moving", "-p", "1")
	replicas := func(p int) []int32 {
		return read[[]describedTopic](x, "topic", "describe", "moving")[0].Partitions[p].Replicas
	}
	other, from := replicas(0), replicas(1)[0]
	to := fmt.Sprint(from%3 + 1)
	x.shows(fmt.Sprint("moving 1 ", from, " ", to, " planned"), "topic", "move", "moving", "-p", "1", "--to", to)
	x.refused("none of these partitions is moving", "topic", "move", "moving", "--cancel")
	x.shows(fmt.Sprint(from, " ", to, " started"), "topic", "move", "moving", "-p", "1", "--to", to, "--execute")
	x.comesToShow("moving 1 "+to+" "+to+" planned", "topic", "move", "moving", "-p", "1", "--to", to)
	if got := x.must("consume", "moving", "-e"); got != "a\n" || !slices.Equal(replicas(0), other) {
		t.Errorf("after the move: %q, and partition 0 is on %v, not %v", got, replicas(0), other)
	}
	x.shows(`"topic": "moving"`, "cluster", "spread", "--replicas", "3", "--dry-run", "--json")
}

func settingsJobs(x *tools) {
	const name, level = "log.retention.ms", "sekali.log.level"
	x.shows(`"result": "created"`, "topic", "create", "t", "--config", "segment.ms=1d", "--json")
	x.must("config", "set", "sekali.log.level=warn", "--dry-run")
	x.shows(" info", "config", "list", "log.level")
	x.must("config", "set", name+"=1h", "sekali.replica.move.bytes.per.second=100MiB")
	x.comesToShow("retention.ms cluster 3600000", "topic", "describe", "t", "--wide")
	x.shows("segment.ms topic 86400000", "config", "list", "-t", "t", "--changed")
	x.must("config", "set", level+"=warn", "--node", "1")
	x.comesToShow(level+" node yes 1 warn", "config", "list", level)
	if code, _, errs := x.run("config", "unset", name, level); code != exitOK || !strings.Contains(errs, "node 1 keeps") {
		x.t.Errorf("status %d: %s", code, errs)
	}
	x.must("config", "unset", level, "--node", "1")
	x.comesToShow("[]", "config", "list", name, level, "--changed", "--json")
	x.shows(`"source": "startup", "live": false`, "config", "list", "two.phase", "--json")
	x.refused("no setting", "config", "set", "retention.ms=1")
	x.refused("no setting", "config", "list", "nonsense")
	x.refused(name, "config", "set", name+"=soon")
	x.refused("node.id", "config", "set", "node.id=7")
	x.refused("node 9 is unknown", "config", "set", name+"=1h", "--node", "9")
	x.refused("topic", "config", "set", name+"=1h", "--topic", "")
}

func offsetJobs(x *tools) {
	x.must("topic", "create", "old", "kept", "-p", "2")
	x.produceSays("a\nb\nc\n", "old", "-p", "0")
	x.must("group", "reset-offsets", "g", "-t", "old", "-t", "kept", "--to-earliest", "--execute")
	x.shows(`"members": 0, "lag": 3`, "group", "list", "--wide", "--json")
	x.shows("old 1 0 planned", "group", "delete-offsets", "g", "-t", "old")
	x.shows("old 1 0 deleted", "group", "delete-offsets", "g", "-t", "old", "--execute")
	x.refused("has no offsets", "group", "delete-offsets", "g", "-t", "old")
	x.shows("kept 1 0", "group", "describe", "g")
	for _, topic := range read[[]listedTopic](x, "topic", "list", "--wide") {
		if topic.Replicas < 1 || (*topic.Bytes > 0) != (topic.Name == "old") {
			x.t.Errorf("%+v has %d bytes", topic, *topic.Bytes)
		}
	}

	x.refused("old-1 ends at offset 0", "topic", "trim", "old", "--before", "2", "--execute")
	x.refused("--before needs", "topic", "trim", "old", "--before=-1", "--execute")
	x.refused("--partition", "topic", "trim", "old", "-p", "", "--before", "end", "--execute")
	x.refused("not 2", "topic", "trim", "old", "-p", "2", "--before", "end")
	x.refused("no such topic", "topic", "trim", "none", "--before", "end")
	x.shows("old 0 0 3 3 planned", "topic", "trim", "old", "--before", "2200-01-01")
	x.shows("old 0 0 0 3 trimmed", "topic", "trim", "old", "--before", "1960-01-01", "--execute")
	x.shows("old 0 0 2 3 trimmed", "topic", "trim", "old", "-p", "0", "--before", "2", "--execute")
	if got := x.must("consume", "old", "-e"); got != "c\n" {
		x.t.Errorf("after the trim: %q", got)
	}
}

func transactionJobs(t *testing.T, x *tools) {
	x.must("topic", "create", "ledger", "-p", "1")
	begin := func(id string, opts ...kgo.Opt) *kgo.Client {
		cl := x.client(append(opts, kgo.TransactionalID(id))...)
		ok(t, cl.BeginTransaction())
		ok(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "ledger", Value: []byte(id)}).FirstErr())
		return cl
	}
	for id, opts := range map[string][]kgo.Opt{"new": nil, "old": {kgo.MaxVersions(kversion.V2_8_0())}} {
		cl := begin(id, opts...)
		x.shows("would abort", "txn", "terminate", id)
		x.refused("needs --token", "txn", "terminate", id, "--commit", "--execute")
		x.refused("--token", "txn", "terminate", id, "--token", "", "--abort", "--execute")
		x.shows(`"outcome": "aborted"`, "txn", "terminate", id, "--execute", "--json")
		x.refused("no open transaction", "txn", "terminate", id, "--execute")
		if cl.EndTransaction(t.Context(), kgo.TryCommit) == nil {
			t.Errorf("%s committed after the abort", id)
		}
	}
	x.refused("no such transactional id", "txn", "terminate", "nobody", "--execute")

	claim := read[txnResult](x, "txn", "recover", "pay").Claim
	cl, admin := begin("pay"), x.client()
	seen, err := describeUnprepared(t.Context(), admin, "pay")
	ok(t, err)
	x.must("txn", "prepare", "pay", "--claim", claim)
	if err := abortTransaction(t.Context(), admin, seen); !strings.Contains(fmt.Sprint(err), "is prepared") {
		t.Errorf("prepared between the look and the abort: %v", err)
	}
	x.refused("is prepared", "txn", "terminate", "pay", "--abort", "--execute")
	x.refused("open transaction", "topic", "trim", "ledger", "--before", "end", "--execute")
	ok(t, cl.EndTransaction(t.Context(), kgo.TryCommit))
	if err := abortTransaction(t.Context(), admin, seen); err == nil {
		t.Error("a committed transaction was reported as aborted")
	}
	if got := x.must("consume", "ledger", "--count", "1"); got != "pay\n" {
		t.Errorf("consumed %q", got)
	}
}

func idJobs(x *tools) {
	x.must("topic", "create", "paid", "-p", "1")
	x.must("topic", "alter", "paid", "--dedup", "1h")
	x.must("topic", "alter", "paid", "--dedup", "0")
	x.must("topic", "create", "once", "-p", "1", "--dedup", "1h")
	first := x.produceSays("a:1\nb:2\n", "once", "-K", ":", "--id-from-key")
	second := x.produceSays("a:1\nb:2\nc:3\n", "once", "-K", ":", "--id-from-key")
	if strings.Contains(first, "duplicate") || !strings.Contains(second, "2 records were duplicates") {
		x.t.Errorf("first %q, then %q", first, second)
	}
	x.must("topic", "create", "big", "-p", "64", "--dedup", "3650d")
}
