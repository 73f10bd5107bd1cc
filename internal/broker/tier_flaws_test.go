package broker

import (
	"testing"

	"sekali/internal/blob"
)

func TestTieredDamageIsReportedAfterARestart(t *testing.T) {
	t.Parallel()
	b := newBucket()
	n := startNode(t, tiersTo(t, b), watchesBucket(t, "1000000"))
	n.topic("t", 1, tieredTopic())
	p := tieredAt(n.node)
	p.write(0, 20)
	p.awaitMoved(20)

	name, good := p.spoil(b, ".log", false)
	eventually(t, "the report", func() bool { return p.reports("tier_objects", name) })
	p.stop()

	// Without the scrub, only what the node remembers can lead it to the object.
	p = tieredAt(startNodeOn(t, n.fs, tiersTo(t, b), watchesBucket(t, "0")).node)
	eventually(t, "the report after the restart", func() bool { return p.reports("tier_objects", name) })

	p.must(blob.PutBytes(t.Context(), b, name, good))
	eventually(t, "the end of the report", func() bool { return len(p.core.Findings()) == 0 })
	if notes := countKeys(p.node, "tierflaws/"); notes != 0 {
		t.Errorf("%d notes are left of an object that was put back", notes)
	}
}
