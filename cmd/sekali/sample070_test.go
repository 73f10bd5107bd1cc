package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sekali"
	"sekali/internal/front"
	"sekali/internal/storage/idmap"
	"sekali/internal/testkit/slow"
)

var write070Samples = flag.String("write-070-samples", "", "the daemon of afa5241: let it write its samples")

// sample070 adds what 0.7.0 was the first to store: a queue with an open trial, and a window of message ids that is
// being filled from the log.
type sample070 struct{ sample060 }

// fillTrial leaves the only record of "tasks" in a trial. The age of a sample takes at most an eighth off its timeout.
func (s sample070) fillTrial() {
	t, x, db, ctx := s.t, s.tools(), s.tools().connect(), s.t.Context()
	x.must("topic", "create", "tasks")
	ok(t, db.ConfigureQueue(ctx, "trying", map[string]string{"share.record.lock.duration.ms": "60000"}))
	x.feeds("task\n", exitOK, "produce tasks")

	receipt := s.take(db, "trying", "tasks", 1)[0]
	ok(t, os.WriteFile(filepath.Join(s.home, "trial-receipt"), []byte(receipt), 0o600))

	client, err := front.Connect(ctx, front.Remote{Addrs: []string{x.d.addr}})
	ok(t, err)
	t.Cleanup(client.Close)

	w, err := client.As(front.Owner).Writer(ctx, "trial", 15*time.Minute)
	ok(t, err)

	tried := make(chan error, 2)
	go func() {
		tried <- w.Transact(ctx, func(tx *front.Tx) error {
			tried <- tx.Try(ctx, []front.Receipt{front.ParseReceipt(string(receipt))}, func() error { return nil })
			<-ctx.Done() // the nodes are gone by then
			return ctx.Err()
		})
	}()
	ok(t, <-tried)
	s.showsTask(0, 1)
}

// showsTask waits until so many records of "tasks" are locked, and so many are claimed.
func (s sample070) showsTask(locked, claimed int) {
	s.tools().comesToShow(fmt.Sprintf("tasks 0 0 1 1 %d %d 0", locked, claimed), "group", "describe", "trying")
}

// hasTrial aborts the trial, and finishes its record under the old receipt. The abort of a plain claim would have ended
// that delivery.
func (s sample070) hasTrial() {
	t, x, db := s.t, s.tools(), s.tools().connect()
	s.showsTask(0, 1)

	x.must("txn", "recover", "trial")
	s.showsTask(1, 0)

	receipt, err := os.ReadFile(filepath.Join(s.home, "trial-receipt"))
	ok(t, err)
	ok(t, db.Accept(t.Context(), sekali.Receipt(receipt)))
	x.prints("consume tasks --queue trying -e", "")
}

// The ids of "debits" make so many runs that the kill comes before a node has read them all again.
const (
	debitBatches = 40
	debits       = debitBatches * chargesPerRun

	shortWindowMs = 1000
)

// sendDebits writes records whose id and value are their number.
func (s sample070) sendDebits(from, to int) {
	s.tools().feeds(numberedLines(from, to), exitOK, "produce debits -K : --id-from-key")
}

// debitIDs describes the id files of "debits" on one node.
type debitIDs struct {
	newest idmap.File
	runs   int // in the directory, whether or not the newest file lists them
}

func readDebitIDs(home string, node int) (ids debitIDs, err error) {
	dir := filepath.Join(home, fmt.Sprint("node", node), "debits-0")
	data, err := os.ReadFile(filepath.Join(dir, idmap.Name(debits)))
	if err != nil {
		return ids, err
	}
	newest, err := idmap.Decode(data)
	if err != nil {
		return ids, err
	}

	runs, err := filepath.Glob(filepath.Join(dir, idmap.FilePrefix+"run.*[0-9]"))
	return debitIDs{*newest, len(runs)}, err
}

// forgotten fails unless the newest file has no id, and covers only the short window.
func (ids debitIDs) forgotten() error {
	hasEntries := func(r idmap.Run) bool { return len(r.Entries) > 0 }
	switch f := ids.newest; {
	case f.Coverage.WindowMs != shortWindowMs:
		return fmt.Errorf("the ids cover %d ms, want %d", f.Coverage.WindowMs, shortWindowMs)
	case len(f.Listed) > 0, slices.ContainsFunc(f.Runs, hasEntries):
		return errors.New("some ids have not expired")
	}
	return nil
}

// expired also wants the runs to be removed.
func (ids debitIDs) expired() error {
	if ids.runs > 0 {
		return fmt.Errorf("%d runs are left", ids.runs)
	}
	return ids.forgotten()
}

// filling wants a run that the node has written for the longer window, and has not listed yet.
func (ids debitIDs) filling() error {
	if ids.runs == 0 {
		return errors.New("no run has been written for the longer window")
	}
	return ids.forgotten()
}

// debitIDsAre fails unless every node's files are in a state.
func debitIDsAre(state func(debitIDs) error, home string, nodes int) error {
	for node := 1; node <= nodes; node++ {
		ids, err := readDebitIDs(home, node)
		if err == nil {
			err = state(ids)
		}
		if err != nil {
			return fmt.Errorf("node %d: %w", node, err)
		}
	}
	return nil
}

// fillDebits leaves records whose ids have expired.
func (s sample070) fillDebits() {
	s.tools().must("topic", "create", "debits", "--dedup", fmt.Sprint(shortWindowMs, "ms"))
	for batch := range debitBatches {
		s.sendDebits(batch*chargesPerRun, (batch+1)*chargesPerRun)
	}

	until(s.t, func() error { return debitIDsAre(debitIDs.expired, s.home, len(s.nodes)) })
}

// lengthenWindow returns while the nodes read the ids of "debits" from the log. The kill must follow at once.
func (s sample070) lengthenWindow() {
	tenYears := []kadm.AlterConfig{{Name: "sekali.dedup.window.ms", Value: new("315360000000")}}
	go func() { _, _ = s.admin.AlterTopicConfigs(s.t.Context(), tenYears, "debits") }() // the files show its effect

	until(s.t, func() error { return debitIDsAre(debitIDs.filling, s.home, len(s.nodes)) })
}

// hasDebits sends every id again, and a new one. A program that trusted the id files would store them all.
func (s sample070) hasDebits() {
	s.sendDebits(0, debits+1)

	want := strings.Join(strings.Fields(numberLines(debits+1)), " ")
	s.tools().prints(fmt.Sprint("consume debits --count ", debits+1), want)
}

func writeSample070(t *testing.T, ports samplePorts, program, sample string, nodes int) {
	s := sample070{startSample060(t, ports, t.TempDir(), nodes, program, smallIDMemory)}
	s.tools().must("cluster", "status", "--wait", "1m")

	s.fillDebits()
	s.fill(program)
	s.fillTrial()

	s.lengthenWindow()
	s.killAndPack(s.home, sample)
	ok(t, debitIDsAre(debitIDs.filling, s.home, nodes)) // if the kill came too late, write the sample again
}

func openSample070(t *testing.T, ports samplePorts, sample string, nodes int) {
	home := unpackSample060(t, sample, nodes)
	runs := runsOfCharges(t, home)
	ok(t, debitIDsAre(debitIDs.filling, home, nodes))
	if nodes > 1 {
		hasFeatures(t, home, "cluster-level-8")
	}

	s := sample070{startSample060(t, ports, home, nodes, "", shorterRetention)}
	s.hasTrial() // first, while its lock lasts
	s.hasDebits()
	s.has(runs)
	s.wentOn()
}

// testSamples070 opens the samples of a commit. With a program, which is that commit's daemon, it writes them instead.
func testSamples070(t *testing.T, commit string, ports samplePorts, program string) {
	for name, nodes := range map[string]int{"single": 1, "cluster": 3} {
		sample := fmt.Sprintf("testdata/%s-%s.tar.gz", commit, name)
		if program != "" {
			t.Run("write "+name, func(t *testing.T) { writeSample070(t, ports, program, sample, nodes) })
			continue // hasHold needs a sample older than clock.LineMargin
		}

		t.Run(name, func(t *testing.T) { openSample070(t, ports, sample, nodes) })
		t.Run(name+" from its bucket", func(t *testing.T) { restoreSample060(t, sample) })
	}
}

// TestSamplesOf070: this program opens what afa5241 left when it was killed, as one node and as three.
func TestSamplesOf070(t *testing.T) {
	slow.Test(t)
	testSamples070(t, "afa5241", portsOf070, *write070Samples)
}
