package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sekali/internal/export"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tierstatus"
	"sekali/internal/vfs"
	"sekali/meta"
)

// tieredSite is a folder for data directories, backups and a bucket.
type tieredSite struct {
	*testing.T
	top string
	url string // of the bucket; empty: the default one
}

func newTieredSite(t *testing.T) *tieredSite {
	top := t.TempDir()
	return &tieredSite{t, top, "file://" + top + "/bucket"}
}

func (s *tieredSite) in(name string) string { return filepath.Join(s.top, name) }

func (s *tieredSite) setURL() string { return "--set=sekali.tier.url=" + s.url }

func (s *tieredSite) serve(dir string, backupMs int) *tools {
	return &tools{s.T, startDaemon(s.T, "--data", s.in(dir), "--listen", "127.0.0.1:0", "--admin", "none", s.setURL(),
		"--set=offsets.topic.num.partitions=1", "--set=transaction.state.log.num.partitions=1",
		"--set=remote.log.storage.system.enable=true", "--set=remote.log.manager.task.interval.ms=20",
		fmt.Sprint("--set=sekali.tier.backup.interval.ms=", backupMs))}
}

func (s *tieredSite) offline(want int, text string, words ...string) string {
	s.Helper()
	return says(s.T, want, text, words...)
}

func (s *tieredSite) glob(pattern string) []string {
	names, err := filepath.Glob(s.in(pattern))
	ok(s.T, err)
	return names
}

func (s *tieredSite) transfer(x *tools, from, to int) {
	s.Helper()
	b := openBank(x)
	for b.next = from; b.next < to; {
		ok(s.T, b.transfer(context.Background()))
	}
	s.uploaded(x)
}

// uploaded waits until nothing is due, in shorter steps than --wait takes.
func (s *tieredSite) uploaded(x *tools) {
	s.Helper()
	until(s.T, func() error {
		var got tierstatus.Status
		code, out, errs := x.run("tier", "status", "--json")
		if code != exitOK || json.Unmarshal([]byte(out), &got) != nil || got.DueBytes > 0 {
			return errors.New(out + errs)
		}
		return nil
	})
}

func (s *tieredSite) holds(x *tools, want int) {
	s.Helper()
	if got := x.whole(); got != want {
		s.Fatalf("%d transactions, want %d", got, want)
	}
}

// begin serves a tiered bank with 30 transfers. The restart leaves a recovery point, up to which backups are shortened.
func (s *tieredSite) begin() *tools {
	x := s.serve("data", -1)
	x.must("topic", "create", "bank", "--partitions", "3", "--set", "internal.segment.bytes=1024",
		"--set", "remote.storage.enable=true")
	s.transfer(x, 0, 30)
	x.d.stop(s.T)
	return s.serve("data", -1)
}

// shortened leaves the stopped directory "short", whose first records only the bucket has, and its backup "saved".
func (s *tieredSite) shortened() {
	x := s.begin()
	s.offline(exitOK, "", "backup", s.in("data"), s.in("saved"))
	x.d.stop(s.T)
	ok(s.T, os.RemoveAll(s.in("data")))
	s.offline(exitOK, "tier claim", "restore", s.in("saved"), s.in("short"), s.setURL())
	if first := s.glob("short/bank-*/00000000000000000000.log"); len(first) > 0 {
		s.Fatalf("the backup has copied %v", first)
	}
	x = s.serve("short", -1)
	x.must("tier", "claim", "--execute")
	s.transfer(x, 30, 40)
	s.holds(x, 40)
	x.d.stop(s.T)
}

func TestTheBucketAloneRestores(t *testing.T) {
	s := newTieredSite(t)
	x := s.begin()
	s.offline(exitFailed, "holds none", "restore", s.url, s.in("new"))
	s.offline(exitUsage, "--to-tier", "backup", s.in("data"))
	s.offline(exitOK, s.url, "backup", s.in("data"), "--to-tier")
	s.transfer(x, 30, 50)
	x.d.stop(t)
	for _, name := range s.glob("bucket/segments/*/*/*.manifest") {
		ok(t, os.Remove(name)) // the backup has its own
	}
	s.offline(exitFailed, "only: ", "restore", s.url, s.in("new"), "--backup", "monday")
	s.offline(exitOK, s.url, "restore", s.url, s.in("new"))
	s.offline(exitOK, "checked too", "check", "--tier", s.in("new"), s.setURL())
	x = s.serve("new", -1)
	s.holds(x, 30)
	s.offline(exitFailed, "claim", "backup", s.in("new"), "--to-tier")
	s.offline(exitOK, "", "backup", s.in("new"), s.in("unclaimed"))
	x.must("tier", "claim", "--execute")
	s.transfer(x, 30, 40)
	x.d.stop(t)

	x = s.serve("new", 100)
	until(t, func() error {
		if len(s.glob("bucket/backups/*/"+store.ManifestFile)) < 2 {
			return errors.New("no periodic backup")
		}
		return nil
	})
	x.d.stop(t)
	x = s.serve("data", -1)
	s.offline(exitFailed, "claim", "backup", s.in("data"), "--to-tier")
	x.d.stop(t)
	s.offline(exitOK, "", "restore", s.url, s.in("newer"))
	x = s.serve("newer", -1)
	s.holds(x, 40)
	x.d.stop(t)
}

func TestTheDefaultBucketIsCopiedAndExported(t *testing.T) {
	s := newTieredSite(t)
	s.url = ""
	s.shortened()
	s.offline(exitOK, "checked too", "check", "--tier", s.in("saved"))
	write := func(dir, name, text string) {
		ok(t, os.MkdirAll(s.in(dir), 0o700))
		ok(t, os.WriteFile(s.in(dir+"/"+name), []byte(text), 0o600))
	}
	write("kafka", store.PropertiesFile, "version=1\ncluster.id=Some-Kafka_Cluster-Id0\nnode.id=1\n")
	write("kafka", store.CleanFile, `{"version":0,"brokerEpoch":-1}`)
	for _, dir := range []string{"bank-0", "bank-1", "bank-2", "__consumer_offsets-0"} {
		write("kafka/"+dir, "00000000000000000000.log", "")
		write("kafka/"+dir, "leader-epoch-checkpoint", "0\n1\n0 0\n")
		ok(t, store.WritePartitionID(vfs.OS(), s.in("kafka/"+dir), store.TopicID{1, dir[0]}))
	}
	s.offline(exitFailed, "sekali.tier", "export", s.in("short"), s.in("kafka"), "--set=sekali.tier.url=file://"+s.top)
	var report export.Report
	ok(t, json.Unmarshal([]byte(s.offline(exitOK, "", "export", s.in("short"), s.in("kafka"), "--json")), &report))
	if p := report.Partitions[0]; p.Start != 0 || p.Batches != p.End || p.End < 80 ||
		report.MissingSettings["bank"]["remote.storage.enable"] != "" {
		t.Errorf("exported %+v", report)
	}
}

func TestDamageBesideATier(t *testing.T) {
	s := newTieredSite(t)
	s.shortened()
	consumeWaitsForTheBucket(t, s)
	repairsKeepTheHistory(t, s)
	missingObjectsAreNamed(t, s)
}

func TestARepairTakesUploadedSegmentsFromTheBucket(t *testing.T) {
	s := newTieredSite(t)
	s.begin().d.stop(t)
	damaged := s.glob("data/bank-0/*.log")[1]
	b, err := os.ReadFile(damaged)
	ok(t, err)
	clear(b[100:400])
	ok(t, os.WriteFile(damaged, b, 0o600))
	ok(t, os.Remove(s.glob("data/bank-1/*.log")[1]))
	ok(t, os.Truncate(s.glob("data/bank-2/*.log")[0], 200))
	repair := []string{"check", "--repair", "--yes", s.in("data"), s.setURL()}
	s.offline(exitFailed, "--accept-data-loss", repair[:4]...)
	s.offline(exitFailed, "LOST", "check", "--repair", "--accept-data-loss", s.in("data")) // not confirmed
	s.offline(exitOK, "download", repair...)
	x := s.serve("data", -1)
	s.holds(x, 30)
	x.d.stop(t)

	ok(t, os.RemoveAll(s.in("data/bank-0")))
	s.offline(exitFailed, "download", repair...)
	s.offline(exitOK, "LOST", repair...) // the active segment
	x = s.serve("data", -1)
	got := strings.Fields(x.must("consume", "bank", "--exit-at-end", "--partition", "0"))
	if len(got) < 20 || got[len(got)-1] != fmt.Sprint(len(got)-1) {
		t.Errorf("consumed %v", got)
	}
	x.d.stop(t)
}

func TestARepairOfMetadataAndSegmentsTakesBothFromTheBucket(t *testing.T) {
	s := newTieredSite(t)
	s.begin().d.stop(t)
	ok(t, errors.Join(os.RemoveAll(s.in("data/"+meta.LogName)), os.RemoveAll(s.in("data/"+meta.SnapshotName)),
		os.Truncate(s.glob("data/bank-0/*.log")[1], 200), os.Remove(s.glob("data/bank-1/*.log")[1]),
		os.Remove(s.glob("data/bank-2/*.log")[0])))
	repair := []string{"check", "--repair", "--yes", s.in("data"), s.setURL()}
	s.offline(exitFailed, "tier claim", repair...)
	s.offline(exitFailed, "--accept-data-loss", repair[:4]...)
	s.offline(exitOK, "download", repair...)
	x := s.serve("data", -1)
	s.holds(x, 30)
	x.d.stop(t)
}

func missingObjectsAreNamed(t *testing.T, s *tieredSite) {
	objects := s.glob("bucket/segments/*/0/*.log")
	b, err := os.ReadFile(objects[0])
	ok(t, err)
	b[7] ^= 1
	ok(t, os.WriteFile(objects[0], b, 0o600))
	s.offline(exitOK, "not read", "check", s.in("short"))
	s.offline(exitFailed, filepath.Base(objects[0]), "check", "--tier", s.in("short"), s.setURL())
	ok(t, os.Remove(objects[0]))
	s.offline(exitFailed, "sekali.tier.url", "restore", s.in("saved"), s.in("new"))
	s.offline(exitFailed, "bank-0: offsets 0 to", "restore", s.in("saved"), s.in("new"), s.setURL())
	for _, advice := range []string{"an older one may hold these records", "run: sekali tier backups " + s.url} {
		s.offline(exitFailed, advice, "restore", s.in("saved"), s.in("new"), s.setURL())
	}
	s.offline(exitFailed, "does not exist", "tier", "backups", "file://"+s.in("typo"))
	s.offline(exitFailed, "does not exist", "restore", s.in("typo"), s.in("new"))
	s.offline(exitOK, "lost: bank-0", "restore", s.in("saved"), s.in("new"), s.setURL(), "--accept-data-loss")
	s.offline(exitOK, "", "check", "--tier", s.in("new"), s.setURL())
	x := s.serve("new", -1)
	got := strings.Fields(x.must("consume", "bank", "--exit-at-end", "--partition", "0"))
	if len(got) < 20 || len(got) >= 30 || got[0] != fmt.Sprint(30-len(got)) {
		t.Errorf("consumed %v", got)
	}
	x.d.stop(t)
}

func theRightBucketBringsTheHistoryBack(s *tieredSite) {
	x := s.serve("short", -1)
	x.must("tier", "claim", "--execute")
	x.must("topic", "alter", "bank", "--set", "remote.storage.enable=true")
	until(s.T, func() error {
		if _, out, errs := x.run("consume", "bank", "--exit-at-end"); len(strings.Fields(out)) != 3*40 {
			return errors.New(out + errs)
		}
		return nil
	})
	x.d.stop(s.T)
}

func repairsKeepTheHistory(t *testing.T, s *tieredSite) {
	repair := []string{"check", "--repair", "--yes", s.in("short"), s.setURL()}
	ok(t, errors.Join(os.RemoveAll(s.in("short/"+meta.LogName)), os.RemoveAll(s.in("short/"+meta.SnapshotName))))
	s.offline(exitFailed, "sekali.tier.url is not set", repair[:4]...)
	wrong := "--set=sekali.tier.url=file://" + s.in("elsewhere")
	s.offline(exitFailed, "--accept-data-loss", "check", "--repair", "--yes", s.in("short"), wrong)
	s.offline(exitOK, "BEGINS AT OFFSET", "check", "--repair", "--yes", s.in("short"), wrong, "--accept-data-loss")
	theRightBucketBringsTheHistoryBack(s)
	ok(t, errors.Join(os.RemoveAll(s.in("short/"+meta.LogName)), os.RemoveAll(s.in("short/"+meta.SnapshotName))))
	ok(t, os.Remove(s.in("short/"+store.FormatFile)))
	if _, err := store.Lock(store.Config{FS: vfs.OS(), Dir: s.in("short")}); !errors.Is(err, store.ErrFormat) {
		t.Fatalf("a start without metadata and marker: %v", err)
	}
	s.offline(exitOK, "bank-2 has the offsets 0 to", repair...)
	x := s.serve("short", -1)
	s.holds(x, 40)
	x.must("topic", "alter", "bank", "--set", "internal.segment.bytes=1024")
	kept := s.glob("short/bank-0/*.log")
	b := openBank(x) // without the claim these stay on the disk
	for b.next = 40; b.next < 60; {
		ok(t, b.transfer(t.Context()))
	}
	x.d.stop(t)

	for _, name := range kept {
		ok(t, os.Remove(name))
	}
	s.offline(exitFailed, "download", "check", "--repair", s.in("short"), s.setURL()) // not confirmed
	repair = append(repair, "--accept-data-loss")
	s.offline(exitFailed, "then repair again", repair...)
	s.offline(exitOK, "", repair...)
	x = s.serve("short", -1)
	x.refused("bank-0: offsets 60 to", "tier", "claim", "--execute") // the repair gave them up without a download
	x.must("tier", "claim", "--execute", "--accept-data-loss")
	s.uploaded(x)
	got := strings.Fields(x.must("consume", "bank", "--exit-at-end", "--partition", "0"))
	if len(got) < 30 || got[0] != "0" || got[len(got)-1] != "59" {
		t.Errorf("consumed %v", got)
	}
	x.d.stop(t)
}
