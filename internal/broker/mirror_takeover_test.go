package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/cluster"
	"sekali/internal/front/fronttag"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"
)

func obstructionAt(t *testing.T, c *rawclient.Client) fronttag.Obstruction {
	req := &kmsg.MetadataRequest{Version: 12}
	fronttag.AttachOwner(&req.UnknownTags, "")
	fronttag.AttachTakeover(&req.UnknownTags, "dr")
	o, _ := fronttag.ObstructionOf(&call[*kmsg.MetadataResponse](t, c, req).UnknownTags)
	return o
}

func TestTakeoverHasSpaceOnAFullDisk(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	disk.SetCapacity(64 << 20)
	c, end := startNodeOn(t, disk, func(c *Config) { c.Store.KeepFree = true }).node.dial(), int64(0)
	if code := createMirrored(t, c, "t"); code != 0 || obstructionAt(t, c).DiskFull {
		t.Fatalf("code %d, or the empty disk is full", code)
	}
	fits := func(takeover bool) bool {
		req := rawclient.Produce(12, "t", 0, rawclient.Batch(0, -1, -1, -1, 1, 256<<10))
		in := &req.Topics[0].Partitions[0]
		batch.View(in.Records).Stamp(end, 0)
		fronttag.Mirrored{Owner: "dr/1", End: end}.Attach(&in.UnknownTags)
		if takeover {
			fronttag.AttachTakeover(&in.UnknownTags, "")
		}
		return call[*kmsg.ProduceResponse](t, c, req).Topics[0].Partitions[0].ErrorCode == 0
	}
	for fits(false) {
		end++
	}
	if o := obstructionAt(t, c); !o.DiskFull || !fits(true) {
		t.Errorf("after %d batches: %+v, or a takeover finds no space", end, o)
	}
}

func TestUnwritableCopyObstructsATakeover(t *testing.T) {
	inBubble(t, testUnwritableCopyObstructsATakeover)
}

func testUnwritableCopyObstructsATakeover(t *testing.T) {
	c := startTrio(t, withSettings(t, "min.insync.replicas", "3"))
	conn := c.node(1).dial()
	createMirrored(t, conn, "t")
	c.awaitISR("t", 3)
	before := obstructionAt(t, conn)
	c.stop(3)
	c.await("two live nodes", func(v *cluster.View) bool { return !v.Live(3) })
	if after := obstructionAt(t, conn); before.Unwritable != "" || after.Unwritable == "" {
		t.Errorf("%+v with three nodes, and %+v with two", before, after)
	}
}
