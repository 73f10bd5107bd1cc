package broker

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
	"sekali/meta"
)

var yearDays = flag.Int("days", 0, "days that TestYear simulates under the default lifetimes; 0: a short form")

const (
	simulatedDay = 24 * time.Hour
	growthMax    = 1.5
	startTime    = "start, microseconds"
)

// year is three nodes under a fast clock, with their disks and the metadata store in memory.
type year struct {
	*trio
	clk     *fastClock
	figures map[string][]int64 // by day
}

// TestYear: with a restart of every node each day, and topics, groups and producers that come and go, nothing grows
// with age. The highest figure of the last month is compared with that of the first.
func TestYear(t *testing.T) {
	slow.Sweep(t)
	onRealClock(t, "it measures how long a start takes")
	days, month, life := *yearDays, 30, 7*simulatedDay
	if days == 0 {
		// With a life of a whole day, yesterday's group would expire just as today's figures are taken, before or after.
		days, month, life = 14, 5, simulatedDay/2
	}
	y := year{clk: newFastClock(), figures: map[string][]int64{}}
	y.trio = startTrio(t, func(c *Config) {
		c.Clock, c.Log, c.Store.FS = y.clk, slog.New(slog.DiscardHandler), datedFS{c.Store.FS.(*vfs.Mem), y.clk}
		c.TxnPartitions, c.Groups.RetainMs, c.Txns.IDExpireMs = 3, life.Milliseconds(), life.Milliseconds()
		for _, name := range []string{"log.retention.ms", "log.roll.ms"} {
			if err := c.Set(name, fmt.Sprint(life.Milliseconds())); err != nil {
				t.Fatal(err)
			}
		}
	})
	y.createWith("payments", 2, map[string]string{"sekali.dedup.window.ms": "1h"})
	y.createWith("accounts", 1, map[string]string{"cleanup.policy": "compact"})
	for day := range days {
		y.work(day)
		y.measure()
		y.night()
		y.restart()
	}
	for name, all := range y.figures {
		first, last := slices.Max(all[:month]), slices.Max(all[days-month:])
		if name == startTime { // the least is the one that other programs disturbed least
			first, last = slices.Min(all[month/2:month]), slices.Min(all[days-month/2:])
		}
		t.Logf("%-20s %10d in the first month, %10d in the last: %.2f", name, first, last, float64(last)/float64(first))
		if first <= 0 || float64(last) > growthMax*float64(first) {
			t.Errorf("%s grows: %v", name, all)
		}
	}
}

func (y *year) must(err error) {
	y.t.Helper()
	if err != nil {
		y.t.Fatal(err)
	}
}

// work is a day's business. Only its topic is ever deleted; the rest is left to expire.
func (y *year) work(day int) {
	ctx, cancel := context.WithTimeout(y.t.Context(), time.Minute)
	defer cancel()
	name, yesterday := fmt.Sprintf("day%04d", day), fmt.Sprintf("day%04d", day-1)
	writer := y.newClient(kgo.TransactionalID(name), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	defer writer.Close()
	admin := kadm.NewClient(writer)
	_, err := admin.CreateTopic(ctx, 2, 3, nil, name)
	y.must(err)
	var records []*kgo.Record
	for i := range 20 {
		key, value, now := fmt.Append(nil, name, i), make([]byte, 100), time.UnixMilli(y.clk.Wall())
		records = append(records, &kgo.Record{Topic: name, Value: value, Timestamp: now},
			&kgo.Record{Topic: "payments", Value: value, Timestamp: now,
				Headers: []kgo.RecordHeader{{Key: "message-id", Value: key}}},
			&kgo.Record{Topic: "accounts", Key: key, Value: value, Timestamp: now},
			&kgo.Record{Topic: "accounts", Key: fmt.Append(nil, yesterday, i), Timestamp: now})
	}
	y.must(writer.BeginTransaction())
	y.must(writer.ProduceSync(ctx, records...).FirstErr())
	y.must(writer.EndTransaction(ctx, kgo.TryCommit))

	reader := y.newClient(kgo.ConsumerGroup(name), kgo.ConsumeTopics(name, "payments"), kgo.DisableAutoCommit(),
		kgo.FetchMaxWait(10*time.Millisecond))
	defer reader.Close()
	for left := 40; left > 0; y.must(ctx.Err()) {
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if y.clk.Wall()-r.Timestamp.UnixMilli() < time.Hour.Milliseconds() {
				left--
			}
		})
	}
	y.must(reader.CommitUncommittedOffsets(ctx))
	if day > 0 {
		_, err = admin.DeleteTopic(ctx, yesterday)
		y.must(err)
		_, err = admin.DeleteGroup(ctx, yesterday) // its offsets in payments would keep it
		y.must(err)
	}
}

// night lets a day pass in steps, each of which every node's housekeeping has seen.
func (y *year) night() {
	const steps = 12
	for range steps {
		y.clk.skip(simulatedDay / steps)
		since := y.clk.Wall()
		eventually(y.t, "housekeeping", func() bool {
			y.clk.skip(20 * time.Millisecond)
			return !slices.ContainsFunc(y.disks[1:4], func(disk vfs.FS) bool {
				info, _ := disk.Stat("/data/sekali.clock") // a missing file has no time
				return info.Changed < since-time.Minute.Milliseconds()
			})
		})
	}
	y.settle()
}

// settle hurries the clock until all replicas are in sync.
func (y *year) settle() {
	eventually(y.t, "all replicas in sync", func() bool {
		y.clk.skip(50 * time.Millisecond)
		for _, n := range y.connected() {
			v := n.core.View()
			for name := range n.store.Catalog().ByName {
				if t := v.Topic(name); t != nil &&
					slices.ContainsFunc(t.Partitions, func(p *cluster.Partition) bool { return p == nil || len(p.ISR) < 3 }) {
					return false
				}
			}
			if !v.Live(n.nodeID) || !n.core.Current() {
				return false
			}
		}
		return true
	})
}

// liveHeap is 0 in the short form, which shares its process with other tests.
func liveHeap() int64 {
	var mem runtime.MemStats
	if *yearDays > 0 {
		runtime.GC()
		runtime.GC() // pools are emptied in two rounds
		runtime.ReadMemStats(&mem)
	}
	return int64(mem.HeapAlloc)
}

// restart takes for a node's memory what its stop frees: the heap also holds the disks and the metadata store.
func (y *year) restart() {
	var took time.Duration
	var freed int64
	for id := int32(1); id <= 3; id++ {
		freed += liveHeap()
		stopped := make(chan struct{})
		go func() {
			for clock.SleepUnless(y.clk.real, 2*time.Millisecond, stopped) { // a stop has pauses for its clients
				y.clk.skip(20 * time.Millisecond)
			}
		}()
		y.stop(id)
		close(stopped)
		freed -= liveHeap()
		began := time.Now()
		y.start(id)
		took += time.Since(began)
		y.settle()
	}
	if *yearDays > 0 {
		y.figures[startTime] = append(y.figures[startTime], took.Microseconds()/3)
		y.figures["heap"] = append(y.figures["heap"], freed/3)
	}
}

func (y *year) measure() {
	today := map[string]int64{}
	state, _, err := y.meta.Snapshot(y.t.Context())
	y.must(err)
	state.Range("", func(it meta.Item) bool {
		today["metadata bytes"] += int64(len(it.Key) + len(it.Value))
		return true
	})
	for _, n := range y.connected() {
		today["group bytes"] += n.engine.Groups().Kept()
		today["transaction bytes"] += n.engine.Txns().Kept()
		for _, t := range n.store.Catalog().ByName {
			for _, log := range t.Partitions {
				today["producers"] += int64(log.ProducerCount())
			}
		}
		countFiles(y.disks[n.nodeID], "/data", today)
	}
	for name, n := range today {
		y.figures[name] = append(y.figures[name], n)
	}
}

// countFiles ignores errors, since files go while it runs.
func countFiles(disk vfs.FS, dir string, sums map[string]int64) {
	names, _ := disk.ReadDir(dir)
	for _, name := range names {
		info, _ := disk.Stat(path.Join(dir, name))
		if sums["files"]++; info.IsDir {
			countFiles(disk, path.Join(dir, name), sums)
		} else if !strings.HasPrefix(name, "sekali.wal") { // its fixed size would hide all else
			sums["file bytes"] += info.Size
		}
	}
}

// datedFS gives files the time of their last write, by which a start tells the age of records.
type datedFS struct {
	*vfs.Mem
	clk *fastClock
}

type datedFile struct {
	vfs.File
	touch func()
}

func (d datedFS) OpenFile(name string, flag int, perm os.FileMode) (vfs.File, error) {
	f, err := d.Mem.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return datedFile{f, func() { _ = d.SetChanged(name, d.clk.Wall()) }}, nil // it fails after a rename
}

func (f datedFile) WriteAt(b []byte, at int64) (int, error) {
	f.touch()
	return f.File.WriteAt(b, at)
}

func (f datedFile) WritevAt(bufs [][]byte, at int64) (int, error) {
	f.touch()
	return f.File.WritevAt(bufs, at)
}
