package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/localcluster"
	"sekali/internal/storage/store"
	"sekali/internal/storage/wal"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"
)

// Each program replays the write-ahead log that a kill of the other leaves under a heavy load.
func TestUpgradeAfterAKillUnderHeavyLoad(t *testing.T) {
	if *binary == "" || *released == "" {
		t.Skip("needs both daemons: run make cluster-upgrade")
	}
	t.Run("upgrade", func(t *testing.T) { replayHeavyLoad(t, *released, *binary) })
	t.Run("downgrade", func(t *testing.T) { replayHeavyLoad(t, *binary, *released) })
}

func replayHeavyLoad(t *testing.T, writer, reader string) {
	const partitions, requests = 64, 70
	dir := filepath.Join(t.TempDir(), "data")
	daemon, c := serveAlone(t, writer, dir)
	_, err := c.CreateTopic("t", partitions, nil)
	ok(t, err)
	req := rawclient.Produce(12, "t", 0, rawclient.Batch(0, -1, -1, -1, 1, 300<<10))
	for p := int32(1); p < partitions; p++ {
		size := 44 << 10
		if p%8 == 0 {
			size = 240 << 10
		}
		req.Topics[0].Partitions = append(req.Topics[0].Partitions,
			kmsg.ProduceRequestTopicPartition{Partition: p, Records: rawclient.Batch(0, -1, -1, -1, 1, size)})
	}
	for range requests {
		_, err := c.Call(req)
		ok(t, err)
	}
	daemon.Kill()
	eraseLogged(t, dir)

	daemon, c = serveAlone(t, reader, dir)
	for p := range int32(partitions) {
		for next := int64(0); next < requests; {
			resp, err := c.Call(rawclient.Fetch(12, "t", p, next))
			ok(t, err)
			got := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
			if got.ErrorCode != 0 || got.HighWatermark != requests {
				t.Fatalf("partition %d: error %d, high watermark %d", p, got.ErrorCode, got.HighWatermark)
			}
			for v, rest, err := batch.Next(got.RecordBatches); err == nil; v, rest, err = batch.Next(rest) {
				if _, err := v.Validate(batch.Limits{}); err != nil || v.BaseOffset() != next {
					t.Fatalf("partition %d: offset %d in the place of %d: %v", p, v.BaseOffset(), next, err)
				}
				next++
			}
		}
	}
	ok(t, daemon.Stop(syscall.SIGTERM, patience))
}

func serveAlone(t *testing.T, program, dir string) (*localcluster.Process, *rawclient.Client) {
	daemon, err := localcluster.Launch(localcluster.Serve(program, dir, "127.0.0.1:0", "sekali.wal.bytes=1GiB"),
		filepath.Join(t.TempDir(), "log"))
	ok(t, err)
	t.Cleanup(daemon.Kill)
	addr, err := daemon.Ready(patience)
	ok(t, err)
	c, err := rawclient.Dial(addr)
	ok(t, err)
	t.Cleanup(func() { ok(t, c.Close()) })
	return daemon, c
}

// eraseLogged zeroes in the segment files all that the write-ahead log holds, as a power cut may.
func eraseLogged(t *testing.T, dir string) {
	r, err := store.OpenWAL(vfs.OS(), dir)
	ok(t, err)
	locate, err := store.LocateWAL(vfs.OS(), dir)
	ok(t, err)
	largest := 0
	report, err := r.Scan(func(e wal.Entry) error {
		partition, err := locate(e.Key)
		ok(t, err)
		f, err := os.OpenFile(wal.SegmentPath(partition, e.Base), os.O_RDWR, 0)
		ok(t, err)
		largest = max(largest, len(e.Data))
		_, err = f.WriteAt(make([]byte, len(e.Data)), e.Pos)
		return errors.Join(err, f.Close())
	})
	ok(t, err)
	if report.Entries == 0 {
		t.Fatal("the write-ahead log holds nothing")
	}
	t.Logf("%d bytes in the write-ahead log alone, in entries of up to %d", report.Bytes, largest)
}
