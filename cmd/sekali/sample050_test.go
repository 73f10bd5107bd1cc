package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/internal/storage/idmap"
	"sekali/internal/testkit/slow"
)

var write050Samples = flag.String("write-050-samples", "", "the daemon of 1b3c7a8: let it write its samples")

// sample050 adds what 0.5.0 was the first to store: an ordered and paused queue, letters that are dismissed or have
// lost their originals, and a protected topic. It also has files with message ids in every state.
type sample050 struct{ sample040 }

// fillOrdered leaves the offsets of "accounts" in these states: 0 with an open letter, 1 held behind it, 2 with a
// dismissed letter, 3 accepted, 4 never delivered. The queue is paused.
func (s sample050) fillOrdered() {
	t, x, db, ctx := s.t, s.tools(), s.tools().connect(), s.t.Context()
	x.must("topic", "create", "accounts")
	x.must("queue", "create", "booking", "--topic", "accounts", "--ordered")
	x.feeds("ann:deposit\nann:withdrawal\nbob:dismissed\nbob:accepted\n", exitOK, "produce accounts -K :")

	ok(t, db.RejectBecause(ctx, "frozen", s.take(db, "booking", "accounts", 2)...))
	x.comesToShow("accounts 0 2 1 frozen", "queue", "redrive", "booking")
	x.must("queue", "dismiss", "booking", "--partition", "0", "--offset", "2", "--execute")
	ok(t, db.Accept(ctx, s.take(db, "booking", "accounts", 1)...))

	x.must("queue", "pause", "booking")
	x.feeds("eve:undelivered\n", exitOK, "produce accounts -K :")
}

func (s sample050) hasOrdered() {
	t, x, db := s.t, s.tools(), s.tools().connect()
	x.comesToShow("accounts 0 0 1 frozen", "queue", "redrive", "booking")
	x.prints("queue redrive booking", "TOPIC PARTITION OFFSET DELIVERIES REASON KEY accounts 0 0 1 frozen ann")
	x.prints("consume dlq.booking -e", "deposit dismissed")
	x.shows("sekali.share.hold.enable true", "queue", "describe", "booking")

	q, err := db.DescribeQueue(t.Context(), "booking")
	ok(t, err)
	if !q.Ordered || !q.Paused {
		t.Errorf("the queue is not ordered and paused: %+v", q)
	}

	x.must("queue", "resume", "booking")
	x.prints("consume accounts --queue booking --count 1", "undelivered")
	x.comesToShow(`"ann" accounts 0 0 letter 1`, "queue", "describe", "booking")

	x.must("queue", "redrive", "booking", "--execute")
	x.prints("consume accounts --queue booking --count 2", "deposit withdrawal")
	x.prints("consume accounts --queue booking -e", "")
}

// fillCopies leaves two letters whose originals are trimmed. The first is closed, and its copy waits in "refunds".
func (s sample050) fillCopies() {
	t, x, db := s.t, s.tools(), s.tools().connect()
	x.must("topic", "create", "refunds")
	x.must("queue", "create", "refunding", "--topic", "refunds")
	x.feeds("copied\nopen\n", exitOK, "produce refunds")

	ok(t, db.RejectBecause(t.Context(), "no-account", s.take(db, "refunding", "refunds", 2)...))
	x.comesToShow("refunds 0 1 1 no-account", "queue", "redrive", "refunding")

	x.must("topic", "trim", "refunds", "--before", "end", "--execute")
	until(t, func() error {
		letters, err := db.Letters(t.Context(), "refunding", sekali.LetterOptions{})
		if len(letters) > 0 {
			return fmt.Errorf("the queue has not noticed the trim: %+v", letters)
		}
		return err
	})
	x.must("queue", "redrive", "refunding", "--copy", "--partition", "0", "--offset", "0", "--execute")
}

func (s sample050) hasCopies() {
	x := s.tools()
	x.prints("consume refunds --queue refunding --count 1", "copied")

	x.comesToShow("refunds 0 1 1 (original gone) no-account", "queue", "redrive", "refunding", "--copy")
	x.must("queue", "redrive", "refunding", "--copy", "--execute")
	x.prints("consume refunds --queue refunding --count 1", "open")
	x.prints("consume refunds -e", "copied open")
}

func (s sample050) fillProtected() {
	s.tools().must("topic", "create", "ledger", "--set", "sekali.protected=true")
	s.tools().feeds("debit\ncredit\n", exitOK, "produce ledger")
}

// hasProtected also wants these defaults to be copied into the topic's own settings.
func (s sample050) hasProtected(copies ...string) {
	x := s.tools()
	wantParts(s.t, x.must("topic", "describe", "ledger"), append(copies, "sekali.protected=true")...)

	for _, words := range []string{
		"topic delete ledger", "topic trim ledger --before end --execute", "topic alter ledger --set retention.ms=1d",
	} {
		x.refused("sekali.protected=false", strings.Fields(words)...)
	}
	x.prints("consume ledger -e", "debit credit")
}

const sendTransfers = "produce transfers -K : --id-from-key"

// savedIDs describes an id file of "transfers" by the offsets of its records.
type savedIDs struct {
	end                int64
	committed, pending []int64
}

// The offsets of "transfers" are: 0 expired, 1 plain, 2 committed in a transaction, 3 its marker, 4 pending.
var (
	onlyExpired = savedIDs{end: 1}
	everyState  = savedIDs{end: 5, committed: []int64{1, 2}, pending: []int64{4}}
)

// onEveryNode fails unless the newest id file of each node is as described.
func (want savedIDs) onEveryNode(home string, nodes int) error {
	for id := 1; id <= nodes; id++ {
		name := filepath.Join(home, fmt.Sprint("node", id), "transfers-0", idmap.Name(want.end))
		data, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		file, err := idmap.Decode(data)
		if err != nil {
			return err
		}

		var committed, pending []int64
		for _, run := range file.Runs {
			committed = append(committed, offsetsOfIDs(run.Entries)...)
		}
		for _, txn := range file.Txns {
			pending = append(pending, offsetsOfIDs(txn.Entries)...)
		}

		if !slices.Equal(committed, want.committed) || !slices.Equal(pending, want.pending) {
			return fmt.Errorf("%s has committed ids at %d and pending ones at %d, want %+v", name, committed, pending, want)
		}
	}
	return nil
}

func offsetsOfIDs(entries []idmap.Entry) (offsets []int64) {
	for _, entry := range entries {
		offsets = append(offsets, entry.Offset)
	}
	return offsets
}

// fillIDs lets one id expire, and then makes the window long. Its record stays in the log, so a program that ignored
// the id files would remember it again. The other ids outlast a test, since none expires in the five minutes after a
// start, and a prepared transaction has no timeout.
func (s sample050) fillIDs() {
	t, x := s.t, s.tools()
	x.must("topic", "create", "transfers", "--dedup", "1s")
	x.feeds("a:expired\n", exitOK, sendTransfers)
	until(t, func() error { return onlyExpired.onEveryNode(s.home, len(s.nodes)) })

	x.must("topic", "alter", "transfers", "--dedup", "30d")
	x.feeds("b:plain\n", exitOK, sendTransfers)
	x.feeds("c:committed\n", exitOK, sendTransfers+" --transaction")
	x.prints("consume transfers --count 3", "expired plain committed")

	claim := read[txnResult](x, "txn", "recover", "transfer").Claim
	producer := x.client(kgo.TransactionalID("transfer"))
	pending := &kgo.Record{Topic: "transfers", Key: []byte("d"), Value: []byte("pending"),
		Headers: []kgo.RecordHeader{{Key: "message-id", Value: []byte("d")}}}
	ok(t, producer.BeginTransaction())
	ok(t, producer.ProduceSync(t.Context(), pending).FirstErr())
	x.must("txn", "prepare", "transfer", "--claim", claim)

	x.must("topic", "alter", "transfers", "--set", "sekali.dedup.max.ids=1000") // a change saves the table
	until(t, func() error { return everyState.onEveryNode(s.home, len(s.nodes)) })
}

func (s sample050) hasIDs() {
	x := s.tools()
	x.wantReadable("transfers", "expired plain committed")
	x.feeds("c:other\n", exitFailed, sendTransfers, "other content")

	token := read[txnResult](x, "txn", "recover", "transfer").Token
	x.must("txn", "complete", "transfer", "--token", token, "--commit")
	x.prints("consume transfers --count 4", "expired plain committed pending")

	x.feeds("a:expired\nb:plain\nc:committed\nd:pending\ne:new\n", exitOK, sendTransfers)
	x.prints("consume transfers -e", "expired plain committed pending expired new")
}

func writeSample050(t *testing.T, sample string, nodes int) {
	s := sample050{sample040{startSample030(t, portsOf050, t.TempDir(), nodes, *write050Samples)}}
	s.tools().must("cluster", "status", "--wait", "1m")

	// These come first, so that the backups in the bucket have them too.
	s.fillOrdered()
	s.fillCopies()
	s.fillProtected()
	s.fillIDs()

	s.fill(*write050Samples)
	s.killAndPack(s.home, sample)
}

func openSample050(t *testing.T, sample string, nodes int) {
	home := unpackSample040(t, sample, nodes)
	ok(t, everyState.onEveryNode(home, nodes))
	if nodes == 1 {
		hasFeatures(t, home, "protected-topics", "queue-rules")
	} else {
		hasFeatures(t, home, "cluster-level-6")
	}

	s := sample050{sample040{startSample030(t, portsOf050, home, nodes, "")}}
	s.has()
	s.hasIDs()
	s.hasOrdered()
	s.hasCopies()
	s.hasProtected("retention.ms=-1")
	s.wentOn()
}

// TestSamplesOf050: this program opens what 1b3c7a8 left when it was killed, as one node and as three.
func TestSamplesOf050(t *testing.T) {
	slow.Test(t)
	for name, nodes := range map[string]int{"single": 1, "cluster": 3} {
		sample := fmt.Sprintf("testdata/1b3c7a8-%s.tar.gz", name)
		if *write050Samples != "" {
			t.Run("write "+name, func(t *testing.T) { writeSample050(t, sample, nodes) })
		}

		t.Run(name, func(t *testing.T) { openSample050(t, sample, nodes) })
		t.Run(name+" from its bucket", func(t *testing.T) {
			s := sample050{restoreSample040(t, sample)}
			s.hasOrdered()
			s.hasCopies()
			s.hasProtected("retention.ms=-1")
		})
	}
}
