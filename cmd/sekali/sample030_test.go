package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/slow"
	"sekali/internal/tier/tierstatus"
)

var write030Samples = flag.String("write-030-samples", "", "the daemon of 69d2d2b: let it write its samples")

// sample030 is the directories of one node or three, beside their bucket. Besides what useEveryFeature writes, they
// have a queue, a tiered topic and a mirror. No topic in them has a retention by time.
type sample030 struct {
	*sampleCluster
	home string
}

func tierURL(home string) string { return "sekali.tier.url=file://" + filepath.Join(home, "bucket") }

func startSample030(t *testing.T, ports samplePorts, home string, nodes int, program string,
	settings ...string) *sample030 {
	c := ports.start(t, home, nodes, program, slices.Concat(releaseSettings, settings, []string{tierURL(home),
		"remote.log.storage.system.enable=true", "remote.log.manager.task.interval.ms=20",
		"sekali.tier.backup.interval.ms=-1", "log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0"})...)
	return &sample030{c, home}
}

func numberLines(n int) (text string) {
	for i := range n {
		text += fmt.Sprintln(i)
	}
	return text
}

// fillQueue leaves the offsets of "jobs" in these states: 0 accepted, 1 claimed and committed, 2 claimed and prepared,
// 3 claimed in an open transaction, 4 rejected, 5 locked, 6 accepted, 7 never delivered.
func (s *sample030) fillQueue() {
	t, x, db, ctx := s.t, s.tools(), s.tools().connect(), s.t.Context()
	x.must("topic", "create", "jobs", "invoices")
	x.must("topic", "create", "dlq.billing", "--set", "errors.deadletterqueue.group.enable=true")
	ok(t, db.ConfigureQueue(ctx, "billing", map[string]string{"share.record.lock.duration.ms": "60000",
		"errors.deadletterqueue.topic.name": "dlq.billing", "errors.deadletterqueue.copy.record.enable": "true"}))
	x.feeds(numberLines(8), exitOK, "produce jobs")
	var jobs []sekali.Delivery
	for len(jobs) < 7 {
		got, err := db.Take(ctx, "billing", "jobs", sekali.TakeOptions{MaxRecords: 7 - len(jobs)})
		ok(t, err)
		jobs = append(jobs, got...)
	}
	ok(t, errors.Join(db.Accept(ctx, jobs[0].Receipt, jobs[6].Receipt), db.Reject(ctx, jobs[4].Receipt)))
	x.prints("consume dlq.billing --count 1", "4")
	ok(t, os.WriteFile(filepath.Join(s.home, "receipt"), []byte(jobs[5].Receipt), 0o600))

	for i, id := range []string{"claim-committed", "claim-prepared", "claim-open"} {
		w, err := db.Recover(ctx, id, func(context.Context) (sekali.Token, error) { return "", nil })
		ok(t, err)
		claimed := make(chan error, 2)
		go func() {
			claimed <- w.Transact(ctx, func(tx *sekali.Tx) error {
				err := tx.Accept(ctx, jobs[i+1].Receipt)
				if err == nil {
					_, err = tx.Append(ctx, "invoices", sekali.Record{Value: []byte(id)})
				}
				if err == nil && id == "claim-prepared" {
					_, err = tx.Prepare(ctx)
				}
				if err != nil || id == "claim-committed" {
					return err
				}
				claimed <- nil
				<-ctx.Done() // the nodes are gone by then
				return ctx.Err()
			})
		}()
		ok(t, <-claimed)
	}
	x.comesToShow("jobs 0 2 8 4 1 2 0", "group", "describe", "billing")
}

func (s *sample030) hasQueue() {
	t, x, db := s.t, s.tools(), s.tools().connect()
	x.comesToShow("jobs 0 2 8 4 1 2 0", "group", "describe", "billing")
	receipt, err := os.ReadFile(filepath.Join(s.home, "receipt"))
	ok(t, err)
	ok(t, db.Accept(t.Context(), sekali.Receipt(receipt)))
	token := read[txnResult](x, "txn", "recover", "claim-prepared").Token
	x.must("txn", "complete", "claim-prepared", "--token", token, "--commit")
	x.must("txn", "recover", "claim-open")
	x.comesToShow("jobs 0 3 8 2 0 0 0", "group", "describe", "billing")
	x.prints("consume jobs --queue billing -e", "3 7")
	x.prints("consume invoices --count 2", "claim-committed claim-prepared")
	x.prints("consume dlq.billing -e", "4")
	x.shows("errors.deadletterqueue.topic.name dlq.billing", "group", "settings", "billing")
}

const archiveRecords = 40 // that the topic "archive" gets before each of its two backups

// fillTier leaves two backups in the bucket, and the first records of "archive" nowhere else.
func (s *sample030) fillTier() {
	t, x := s.t, s.tools()
	x.must("topic", "create", "archive", "--set", "internal.segment.bytes=1024", "--set", "remote.storage.enable=true",
		"--set", "retention.ms=-1", "--set", "local.retention.bytes=1")
	for i := range 2 * archiveRecords {
		x.feeds(fmt.Sprintln(i), exitOK, "produce archive")
		if (i+1)%archiveRecords == 0 {
			x.must("tier", "status", "--wait", "1m")
			says(t, exitOK, "", "backup", s.nodes[0].dir, "--to-tier")
		}
	}
	until(t, s.onlyInBucket)
}

func (s *sample030) onlyInBucket() error {
	local, err := filepath.Glob(filepath.Join(s.home, "node*", "archive-0", "00000000000000000000.log"))
	if len(local) > 0 {
		return fmt.Errorf("the first segment is still in %q", local)
	}
	return err
}

func (s *sample030) hasTier() {
	x := s.tools()
	x.prints("consume archive -e", strings.Join(strings.Fields(numberLines(2*archiveRecords)), " "))
	before := read[tierstatus.Status](x, "tier", "status", "--wait", "1m")
	for range archiveRecords {
		x.feeds("more\n", exitOK, "produce archive")
	}
	if after := read[tierstatus.Status](x, "tier", "status", "--wait", "1m"); after.RemoteBytes <= before.RemoteBytes {
		s.t.Errorf("the nodes do not go on uploading: %+v, then %+v", before, after)
	}
}

// bucketRestores serves the newest backup of a sample's bucket.
func bucketRestores(t *testing.T, home string) *sample030 {
	backups, err := filepath.Glob(filepath.Join(home, "bucket", "backups", "*", store.ManifestFile))
	if err != nil || len(backups) != 2 {
		t.Fatalf("the bucket has the backups %q: %v", backups, err)
	}
	ok(t, os.RemoveAll(filepath.Join(home, "node1")))
	says(t, exitOK, "", "restore", "file://"+filepath.Join(home, "bucket"), filepath.Join(home, "node1"))
	s := startSample030(t, portsUpTo040, home, 1, "")
	s.tools().prints("consume archive -e", strings.Join(strings.Fields(numberLines(2*archiveRecords)), " "))
	return s
}

// fillMirror copies a source with a committed and an open transaction, a group and a queue, and kills the mirror.
func (s *sample030) fillMirror(program string) {
	t := s.t
	source := &clusterNode{t: t, program: program, addr: "127.0.0.1:29094"}
	source.words = []string{"serve", "--data", t.TempDir(), "--listen", source.addr, "--admin", "none"}
	for _, setting := range sampleSettings {
		source.words = append(source.words, "--set", setting)
	}
	source.start()
	source.says(" is ready on ")
	x := &tools{t, &daemon{addr: source.addr}}
	x.must("topic", "create", "far")
	x.feeds("a\nb\nc\n", exitOK, "produce far --transactional-id done")
	x.prints("consume far --queue far-queue --count 1", "a")
	x.must("group", "reset-offsets", "far-readers", "--topic", "far", "--to-offset", "2", "--execute")
	open := x.client(kgo.TransactionalID("open"))
	ok(t, open.BeginTransaction())
	ok(t, open.ProduceSync(t.Context(), &kgo.Record{Topic: "far", Value: []byte("half")}).FirstErr())

	mirror := &clusterNode{t: t, program: program,
		words: []string{"mirror", "run", "dr", "--interval", "100ms", "--from", source.addr, "-b", s.nodes[0].addr}}
	mirror.start()
	s.tools().must("mirror", "status", "dr", "--wait", "1m")
	mirror.signal(syscall.SIGKILL)
}

// hasMirror promotes the copy, whose plan must have the notes.
func (s *sample030) hasMirror(notes ...string) {
	x := s.tools()
	x.feeds("early\n", exitFailed, "produce far", "POLICY_VIOLATION")
	wantParts(s.t, x.must("mirror", "promote", "dr"), append(notes, "would abort the transaction of open")...)
	x.must("mirror", "promote", "dr", "--execute")
	x.feeds("d\n", exitOK, "produce far")
	x.prints("consume far -e", "a b c d")
	x.prints("consume far --queue far-queue -e", "b c d")
	x.shows("far 0 2", "group", "describe", "far-readers")
}

// TestSamplesOf030: this program opens what 69d2d2b left when it was killed, as one node and as three.
func TestSamplesOf030(t *testing.T) {
	slow.Test(t)
	for name, nodes := range map[string]int{"single": 1, "cluster": 3} {
		sample := fmt.Sprintf("testdata/69d2d2b-%s.tar.gz", name)
		if *write030Samples != "" {
			t.Run("write "+name, func(t *testing.T) {
				s := startSample030(t, portsUpTo040, t.TempDir(), nodes, *write030Samples)
				s.tools().must("cluster", "status", "--wait", "1m")
				s.fillTier() // first, so that the backups are small
				s.fillMirror(*write030Samples)
				s.fillQueue()
				s.useEveryFeature()
				s.killAndPack(s.home, sample)
			})
		}
		t.Run(name, func(t *testing.T) {
			home := t.TempDir()
			ok(t, unpack(sample, home))
			for id := 1; id <= nodes; id++ {
				says(t, exitOK, "checked too", "check", "--tier", filepath.Join(home, fmt.Sprint("node", id)),
					"--set", tierURL(home))
			}
			s := startSample030(t, portsUpTo040, home, nodes, "")
			ok(t, s.onlyInBucket())
			s.hasEveryFeature()
			s.hasQueue()
			s.hasTier()
			s.hasMirror("note: release 0.3.0 recorded this cut")
			s.wentOn()
		})
		t.Run(name+" from its bucket", func(t *testing.T) {
			home := t.TempDir()
			ok(t, unpack(sample, home))
			bucketRestores(t, home)
		})
	}
}
