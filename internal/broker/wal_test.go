package broker

import (
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"
)

// A lone transaction costs three flushes whatever its partitions: registration with data, decision, markers. The
// cheapest of some counts, since housekeeping flushes too and a round does not wait long for a stalled handler.
func TestFlushesOfALoneTransaction(t *testing.T) {
	const partitions = 40
	fs := vfs.Inject(vfs.NewMem())
	n := start(t, func(c *Config) { c.Store.FS, c.Store.WAL = fs, true })
	n.coordinate()
	n.topic("t", partitions, nil)
	x := n.transact("x")
	flushes, fewest := fs.Add(vfs.Rule{Op: "datasync"}), math.MaxInt
	for try := 0; try < 200 && fewest > 3; try++ {
		before := flushes.Hits()
		r := rawclient.Produce(12, "t", 0, nil)
		r.TransactionID, r.Topics[0].Partitions = &x.id, nil
		for i := range int32(partitions) {
			r.Topics[0].Partitions = append(r.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{
				Partition: i, Records: rawclient.Batch(batch.AttrTransactional, x.pid, x.epoch, 0, 1, 9),
			})
		}
		for _, p := range call[*kmsg.ProduceResponse](t, x.c, r).Topics[0].Partitions {
			if p.ErrorCode != 0 {
				t.Fatalf("partition %d: code %d", p.Partition, p.ErrorCode)
			}
		}
		if code := x.end(5, true).ErrorCode; code != 0 {
			t.Fatalf("commit: code %d", code)
		}
		fewest = min(fewest, flushes.Hits()-before)
	}
	if fewest != 3 {
		t.Fatalf("%d flushes", fewest)
	}
}
