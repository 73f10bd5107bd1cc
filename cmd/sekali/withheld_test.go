package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"sekali/internal/front/fronttag"
	"sekali/internal/share/grouphold"
)

// twoUsers is a daemon with the super user root, and with alice, who may do anything to the topic orders.
type twoUsers struct {
	t    *testing.T
	addr string
}

func withTwoUsers(t *testing.T) twoUsers {
	dir := t.TempDir()
	for _, user := range []string{"root", "alice"} {
		if code, _, errs := command("pencil\n", "user", "set", user, "--data", dir); code != exitOK {
			t.Fatalf("user %s: %s", user, errs)
		}
	}

	words := []string{"--data", dir, "--admin", "none"}
	for _, setting := range []string{
		"listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=PLAIN", "authorizer.class.name=acl",
		"super.users=User:root", "offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2",
	} {
		words = append(words, "--set", setting)
	}
	d := startDaemon(t, words...)
	t.Cleanup(func() { d.stop(t) })

	x := twoUsers{t, d.addr}
	x.expect("root", exitOK, "created", "topic create orders -p 1")
	x.grant("--operation all --topic orders")
	return x
}

// expect runs a command, checks its status and a part of its output, and returns all of that.
func (x twoUsers) expect(user string, status int, says, line string) string {
	x.t.Helper()
	file := filepath.Join(x.t.TempDir(), "client.properties")
	ok(x.t, os.WriteFile(file, []byte("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"+
		`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="`+user+
		`" password="pencil";`+"\n"), 0o600))

	code, out, errs := command("", append(strings.Fields(line), "--bootstrap", x.addr, "--command-config", file)...)
	if code != status || !strings.Contains(out+errs, says) {
		x.t.Errorf("%s: status %d and %q, want %d and %q", line, code, out+errs, status, says)
	}
	return out + errs
}

func (x twoUsers) grant(flags string) {
	x.t.Helper()
	x.expect("root", exitOK, "User:alice", "acl add --principal User:alice "+flags)
}

func (x twoUsers) client(user string, opts ...kgo.Opt) *kgo.Client {
	login := kgo.SASL(plain.Auth{User: user, Pass: "pencil"}.AsMechanism())
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(x.addr), login)...)
	ok(x.t, err)
	x.t.Cleanup(cl.Close)
	return cl
}

func TestAWithheldTopicGivesNoAllClear(t *testing.T) {
	x := withTwoUsers(t)
	x.expect("root", exitOK, "created", "topic create secret -p 1")
	x.expect("root", exitOK, "q", "queue create q --topic secret")
	x.expect("root", exitOK, "secret", "group reset-offsets g --topic secret --to-earliest --execute")
	ok(t, x.client("root").ProduceSync(t.Context(), &kgo.Record{Topic: "secret"}).FirstErr())
	x.grant("--operation describe --group g --group q")

	for line, says := range map[string]string{
		"group describe g":        "lag unknown\nleft out: the topics that you may not describe\n",
		"group describe g --json": `"lag": -1`,
		"group describe q":        "lag unknown",
		"queue describe q":        "depth         -\n",
	} {
		if said := x.expect("alice", exitOK, says, line); strings.Contains(said, "secret") {
			t.Errorf("%s names the topic: %s", line, said)
		}
	}

	x.grant("--operation describe --topic secret")
	x.expect("alice", exitOK, "lag 1\noldest unread record", "group describe g")
	x.expect("alice", exitOK, "depth         1\n", "queue describe q")
}

func TestAWithheldTransactionDoesNotHang(t *testing.T) {
	x := withTwoUsers(t)
	x.grant("--operation alter --cluster")

	writer := x.client("root", kgo.TransactionalID("pay-1"))
	ok(t, writer.BeginTransaction())
	record := &kgo.Record{Topic: "orders"}
	ok(t, writer.ProduceSync(t.Context(), record).FirstErr())

	const (
		find  = "txn find-hanging --max-transaction-timeout=-1h"
		abort = "txn abort --topic orders --partition 0 --start-offset 0"
	)
	x.expect("alice", exitFailed, "may not describe", find)
	x.expect("alice", exitFailed, "may not describe", abort)

	alice := x.client("alice")
	if err := checkOwnersListed(t.Context(), alice, []int64{record.ProducerID + 1}); err != nil {
		t.Errorf("no transactional id has the producer id, but: %v", err)
	}
	if err := checkDescribesAnyID(t.Context(), kadm.NewClient(alice)); !errors.Is(err, errOwnerWithheld) {
		t.Errorf("an older node withholds ids too, but the error is %v", err)
	}

	x.grant("--operation describe --transactional-id *")
	ok(t, checkDescribesAnyID(t.Context(), kadm.NewClient(alice)))
	x.expect("alice", exitOK, "", find)
	x.expect("alice", exitFailed, "pay-1, which is Ongoing", abort)

	x.grant("--deny --operation describe --transactional-id pay-1")
	x.expect("alice", exitFailed, "may not describe", abort)
	x.expect("alice", exitOK, "aborted the transaction", abort+" --force")
}

func TestAPatternCannotSpellOutAWithheldID(t *testing.T) {
	req := kmsg.NewPtrListTransactionsRequest()
	req.TransactionalIDPattern = new("p.*")
	fronttag.AskWithheld(&req.UnknownTags)

	node := withTwoUsers(t).client("alice").RequestSharded(t.Context(), req)[0]
	ok(t, node.Err)
	if withheld, _ := fronttag.Withheld(&node.Resp.(*kmsg.ListTransactionsResponse).UnknownTags); !withheld {
		t.Error("the response tells that no id matches the pattern")
	}
}

func TestADeletionTellsOfWithheldGroups(t *testing.T) {
	x := withTwoUsers(t)
	var start kadm.Offsets
	start.AddOffset("orders", 0, 0, -1)
	ok(t, kadm.NewClient(x.client("root")).CommitAllOffsets(t.Context(), "ledger", start))

	const deletion = "topic delete orders --dry-run"
	x.expect("alice", exitOK, "that you may not describe", deletion)

	x.grant("--operation describe --group ledger")
	if said := x.expect("alice", exitOK, "ledger", deletion); strings.Contains(said, "Cannot tell") {
		t.Errorf("alice sees all groups, but the command said %q", said)
	}
}

func TestEndingAHoldTellsOfWithheldTopics(t *testing.T) {
	x := withTwoUsers(t)
	x.grant("--operation all --group billing")
	x.expect("root", exitOK, "created", "topic create wages")
	x.expect("root", exitOK, "", holdBilling+" --set "+grouphold.TopicsSetting+"=wages")

	x.expect("alice", exitOK, "this ends the hold of billing in wages",
		"group alter billing --unset "+grouphold.EnableSetting)
}

func TestTopicsAreShownWithoutTheirSizes(t *testing.T) {
	x := withTwoUsers(t)
	x.expect("alice", exitOK, `"bytes": -1`, "topic describe orders --json")
	x.expect("alice", exitOK, `"bytes": -1`, "topic list --wide --json")
}
