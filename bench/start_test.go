//go:build linux

package bench

import (
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"sekali/internal/storage/store"
	"sekali/internal/testkit/rawclient"

	"github.com/prometheus/procfs"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fill makes the topic "bench" and writes a payload to it so many times, with a call of between after each.
func (d *daemon) fill(p *payload, times int, between func()) (records int64) {
	d.topic("bench", 1)
	c := d.dial()
	for range times {
		var r *kmsg.ProduceRequest
		for i, v := range p.views {
			p.address(i, 1, int32(records))
			records += int64(p.records)
			r = rawclient.Produce(9, "bench", 0, v)
			must(d.b, c.Send(r))
		}
		for range p.views {
			a, err := c.Receive(r)
			must(d.b, err)
			if code := a.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode; code != 0 {
				d.b.Fatalf("Produce: code %d", code)
			}
		}
		between()
	}
	return records
}

// BenchmarkStart is from exec on an empty directory to the first answer.
func BenchmarkStart(b *testing.B) {
	d := startDaemon(b)
	var ms []float64
	for b.Loop() {
		must(b, d.Kill())
		d.dir = b.TempDir()
		ms = append(ms, float64(d.start())/1e6)
	}
	spread(b, ms, "ms")
	b.ReportMetric(0, "ns/op")
}

// BenchmarkReopen writes 2 GB at full speed and kills the daemon at once. "killed-s" is from exec to the first answer.
// "rebuild-of-floor" is the rate of a start without any index, snapshot and recovery point against pread and CRC-32C of
// the same files, both from the page cache. "memory-MB" is the most that no file backed during the writing.
func BenchmarkReopen(b *testing.B) {
	p := newPayload(64, 16, 1024)
	var killed, rebuilt []float64
	memory := uint64(0)
	for b.Loop() {
		d := startDaemon(b)
		proc, err := procfs.NewProc(d.PID)
		must(b, err)
		records := d.fill(p, 2e9/(len(p.views)*len(p.views[0]))+1, func() {
			status, err := proc.NewStatus()
			must(b, err)
			memory = max(memory, status.RssAnon)
		})
		must(b, d.Kill())
		killed = append(killed, d.reopen(records).Seconds())
		time.Sleep(2500 * time.Millisecond) // until the durable mark is filed: what lies above it is read from the disk
		must(b, d.Kill())
		for _, pattern := range []string{"bench-0/*index", "bench-0/*.snapshot", store.RecoveryFile} {
			for _, name := range d.files(pattern) {
				must(b, os.Remove(name))
			}
		}
		d.scan()
		rebuilt = append(rebuilt, float64(timed(d.scan))/float64(d.reopen(records)))
	}
	b.ReportMetric(median(killed), "killed-s")
	b.ReportMetric(median(rebuilt), "rebuild-of-floor")
	b.ReportMetric(float64(memory)/1e6, "memory-MB")
	b.ReportMetric(0, "ns/op")
}

// reopen is start, of a daemon that has to serve so many records then.
func (d *daemon) reopen(records int64) time.Duration {
	took := d.start()
	a := call[*kmsg.FetchResponse](d.dial(), rawclient.Fetch(12, "bench", 0, records-1)).Topics[0].Partitions[0]
	if a.ErrorCode != 0 || a.HighWatermark != records {
		d.b.Fatalf("code %d, high watermark %d, want %d", a.ErrorCode, a.HighWatermark, records)
	}
	return took
}

func (d *daemon) files(pattern string) []string {
	names, err := filepath.Glob(filepath.Join(d.dir, pattern))
	must(d.b, err)
	return names
}

// scan reads the log a MiB at a time and sums it up.
func (d *daemon) scan() {
	piece := make([]byte, 1<<20)
	for _, name := range d.files("bench-0/*.log") {
		f, err := os.Open(name)
		must(d.b, err)
		_, err = io.CopyBuffer(crc32.New(castagnoli), io.NewSectionReader(f, 0, 1<<31), piece)
		must(d.b, err)
		must(d.b, f.Close())
	}
}
