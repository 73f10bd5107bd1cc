package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func servePrepared(t *testing.T, data string) *tools {
	return &tools{t, startDaemon(t, "--data", data, "--listen", "127.0.0.1:0", "--admin", "none",
		"--set", "transaction.two.phase.commit.enable=true",
		"--set", "offsets.topic.num.partitions=1", "--set", "transaction.state.log.num.partitions=1")}
}

func TestPreparedThroughTheTools(t *testing.T) {
	top := t.TempDir()
	in := func(name string) string { return filepath.Join(top, name) }
	offline := func(want int, says string, words ...string) {
		t.Helper()
		if code, out, errs := command("", words...); code != want || !strings.Contains(out+errs, says) {
			t.Errorf("%v: status %d, want %d and %q: %s%s", words, code, want, says, out, errs)
		}
	}
	x := servePrepared(t, in("data"))
	x.must("topic", "create", "ledger")
	claim := strings.TrimSuffix(x.must("txn", "recover", "pay"), "\n")
	x.refused("no producer has been initialised", "txn", "prepare", "pay", "--claim", claim)
	cl := x.client(kgo.TransactionalID("pay"))
	ok(t, cl.BeginTransaction())
	ok(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "ledger", Value: []byte("debit")}).FirstErr())
	if got := read[[]preparedTxn](x, "txn", "list", "--prepared"); len(got) != 0 {
		t.Errorf("listed before prepare: %+v", got)
	}
	token := strings.TrimSuffix(x.must("txn", "prepare", "pay", "--claim", claim), "\n")
	if got := x.must("txn", "list", "--prepared"); !strings.Contains(got, token) || !strings.Contains(got, "ledger:0") {
		t.Errorf("list: %s", got)
	}
	if got := x.must("txn", "describe", "pay"); !strings.Contains(got, "prepared as "+token) {
		t.Errorf("describe: %s", got)
	}
	x.refused("is not a claim", "txn", "prepare", "pay", "--claim", token)
	x.refused("is not a token", "txn", "complete", "pay", "--token", claim, "--commit")
	x.refused("either --commit or --abort", "txn", "complete", "pay", "--token", token)
	x.refused("another token", "txn", "complete", "pay", "--token", token+"0", "--abort")
	x.refused("has the token "+token, "txn", "terminate", "pay", "--token", token+"0", "--abort")
	x.refused("has no prepared transaction", "txn", "terminate", "nobody", "--token", token, "--abort")
	x.refused("sekali txn terminate", "txn", "abort", "--topic", "ledger", "-p", "0", "--start-offset", "0")
	x.refused("sekali txn terminate", "txn", "abort", "--topic", "ledger", "-p", "0", "--start-offset", "0", "--force")
	if got := x.must("txn", "terminate", "pay", "--token", token, "--abort"); !strings.Contains(got, "would abort") {
		t.Errorf("terminate: %s", got)
	}
	offline(exitOK, "", "backup", in("data"), in("backup"))
	x.d.stop(t)

	journal := filepath.Join(in("data"), "__transaction_state-0", "00000000000000000000.log")
	offline(exitOK, "", "check", in("data"))
	offline(exitOK, token, "dump", "--records", journal)
	offline(exitFailed, "is prepared", "export", in("data"), in("kafka"))
	offline(exitOK, "", "restore", in("backup"), in("restored"))
	b, err := os.ReadFile(journal)
	ok(t, err)
	b[len(b)-5] ^= 1
	ok(t, os.WriteFile(journal, b, 0o600))
	if _, out, _ := command("", "check", in("data")); !strings.Contains(out, "PREPARED TRANSACTIONS") {
		t.Errorf("check of a damaged mark: %s", out)
	}
	offline(exitOK, "with the token "+token, "check", "--repair", "--yes", in("data"))
	x = servePrepared(t, in("data"))
	if got := read[txnResult](x, "txn", "recover", "pay"); got.Token != token {
		t.Errorf("recover after the repair: %+v", got)
	}
	x.must("txn", "complete", "pay", "--token", token, "--commit")
	if got := x.must("consume", "ledger", "--exit-at-end"); got != "debit\n" {
		t.Errorf("consumed after the repair: %q", got)
	}
	x.d.stop(t)

	x = servePrepared(t, in("restored"))
	if got := strings.Fields(x.must("txn", "recover", "pay")); len(got) != 2 || got[0] == claim || got[1] != token {
		t.Errorf("recover after the restore: %q", got)
	}
	if got := read[txnResult](x, "txn", "recover", "pay"); got.Token != token || len(got.Claim) != 16 {
		t.Errorf("recover --json: %+v", got)
	}
	for _, verb := range [][]string{{"terminate", "--execute"}, {"complete"}} {
		if got := x.must(append(append([]string{"txn"}, verb...), "pay", "--token", token, "--commit")...); got !=
			"committed "+token+"\n" {
			t.Errorf("%s: %q", verb[0], got)
		}
	}
	x.refused("already committed", "txn", "complete", "pay", "--token", token, "--abort")
	if got := x.must("consume", "ledger", "--exit-at-end"); got != "debit\n" {
		t.Errorf("consumed %q", got)
	}
	x.d.stop(t)
	if !strings.Contains(x.d.log.String(), "principal=User:ANONYMOUS") {
		t.Errorf("the principal is not logged: %s", x.d.log)
	}
	offline(exitOK, "", "check", in("restored"))
	offline(exitFailed, "no log.dir of Apache Kafka", "export", in("restored"), in("kafka")) // the source passes
}
