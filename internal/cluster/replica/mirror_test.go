package replica

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"sekali/internal/cluster/status"
	"sekali/internal/mirror/target"
	"sekali/internal/storage/plog"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
)

func TestMirroredBatchesAreHealed(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1 << 20)
		key := w.key()
		leader := w.nodes[key.Leader].store
		ok(t, storetest.Alter(leader, w.tp.Topic, map[string]string{"sekali.mirror": "dr/1"}))
		copied := target.AppendSeal(target.AppendFiller(rawclient.Batch(0, 7, 0, 5, 1, 100), 1, 1000), 1000, 1)
		_, err := w.log(key.Leader, w.tp).
			AppendMirrored(plog.MirroredIn{Owner: "dr/1", Epoch: key.LeaderEpoch, Batches: copied})
		ok(t, err)
		ok(t, storetest.Alter(leader, w.tp.Topic, map[string]string{"retention.ms": "-1"}))
		w.whileAllAreDown(func() {
			w.flip(1, 1, inDelta, 16)
			w.flip(2, 1000, inRecords, 17)
			w.disks[3] = vfs.NewMem()
		})
		w.until("both ranges are healed", time.Minute, func() bool { w.scrub(); return w.findings(status.KindHealed) == 2 })
		w.refill()
		w.sleep(time.Second)
		for id := int32(1); id <= 3; id++ {
			equal(t, "the same bytes", bytes.Equal(slices.Concat(w.batches(id, w.tp)...), copied), true)
			equal(t, "producers", w.log(id, w.tp).ProducerCount(), 0)
		}
	}, healing)
}
