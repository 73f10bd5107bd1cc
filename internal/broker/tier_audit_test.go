package broker

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"sekali/internal/blob"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tierstatus"
)

// watchesBucket makes the sweep, the audit and the scrub frequent.
func watchesBucket(t *testing.T, scrubRate string) func(*Config) {
	return func(c *Config) {
		err := errors.Join(c.Set("sekali.tier.delete.delay.ms", "400"), c.Set("sekali.scrub.interval.ms", "100"),
			c.Set("sekali.tier.scrub.bytes.per.second", scrubRate))
		if err != nil {
			t.Error(err)
		}
	}
}

// spoil removes the first object of a kind, or flips a bit in its middle. It returns its name and its content.
func (p tieredPart) spoil(b *testBucket, suffix string, remove bool) (string, []byte) {
	ctx := p.t.Context()
	all, err := b.List(ctx, "segments/")
	p.must(err)
	name := all[slices.IndexFunc(all, func(o blob.Object) bool { return strings.HasSuffix(o.Name, suffix) })].Name
	good, err := blob.GetAll(ctx, b, name)
	p.must(err)
	bad := bytes.Clone(good)
	if bad[len(bad)/2] ^= 1; remove {
		p.must(b.Delete(ctx, name))
	} else {
		p.must(blob.PutBytes(ctx, b, name, bad))
	}
	return name, good
}

// reports tells whether both the tier's problems and an open finding of a kind have a text.
func (p tieredPart) reports(kind, text string) bool {
	node := p.core.Tier().Status()
	problems := tierstatus.Merge(map[int32]*tierstatus.Node{1: &node}, nil).Problems
	return strings.Contains(strings.Join(problems, "\n"), text) &&
		slices.ContainsFunc(p.core.Findings(), func(f status.Finding) bool {
			return f.Kind == kind && !f.Resolved && strings.Contains(f.Text, text)
		})
}

func TestTieredBadCopyIsReplacedBeforeTheDisksGoes(t *testing.T) {
	t.Parallel()
	for _, suffix := range []string{".log", ".index"} {
		for _, remove := range []bool{false, true} {
			b := newBucket()
			n := startNode(t, tiersTo(t, b), func(c *Config) {
				if err := c.Set("sekali.tier.scrub.bytes.per.second", "0"); err != nil {
					t.Error(err)
				}
			})
			n.topic("t", 1, tieredTopic("local.retention.bytes", "-2"))
			p := tieredAt(n.node)
			p.write(0, 7)
			p.tickUntil("the upload", func(l *plog.Log) bool { return plog.Tiered(l).Mark().End == 6 })
			name, good := p.spoil(b, suffix, remove)
			p.alter()
			p.awaitMoved(7)
			p.wantRecords(0, 7)
			if now, err := blob.GetAll(t.Context(), b, name); err != nil || !bytes.Equal(now, good) {
				t.Errorf("%s, which backups may name, is not as it was: %v", name, err)
			}
			p.stop()
		}
	}
}

func TestTieredMissingCopyIsReplacedUnasked(t *testing.T) {
	inBubble(t, testTieredMissingCopyIsReplacedUnasked)
}

func testTieredMissingCopyIsReplacedUnasked(t *testing.T) {
	b := newBucket()
	c := startTrio(t, func(c *Config) {
		tiersTo(t, b)(c)
		watchesBucket(t, "0")(c)
	})
	c.createWith("t", 1, tieredTopic("local.retention.bytes", "-2"), 1, 2)
	p := tieredAt(c.node(1))
	p.write(0, 7)
	p.tickUntil("the upload", func(l *plog.Log) bool { return plog.Tiered(l).Mark().End == 6 })
	c.leadWith(2)
	p = tieredAt(c.node(2))
	p.spoil(b, ".log", true)
	eventually(t, "the new leader's upload", func() bool { return p.core.Tier().Status().Reuploads > 0 })
	p.alter()
	p.awaitMoved(7)
	p.wantRecords(0, 7)
}

func TestTieredLossOfTheOnlyCopyIsReported(t *testing.T) {
	t.Parallel()
	for scrubRate, remove := range map[string]bool{"0": true, "1000000": false} {
		b := newBucket()
		n := startNode(t, tiersTo(t, b), watchesBucket(t, scrubRate), withHTTP)
		n.topic("t", 1, tieredTopic())
		p := tieredAt(n.node)
		p.write(0, 20)
		p.awaitMoved(20)
		name, good := p.spoil(b, ".log", remove)
		eventually(t, "the report", func() bool { return p.reports("tier_objects", name) })
		eventually(t, "the metric", func() bool { return scrape(t, p.metrics)["sekali_tier_bad_objects"] == 1 })
		if remove {
			p.must(blob.PutBytes(t.Context(), b, name, good))
		} else {
			p.deleteBelow(10)
		}
		eventually(t, "the end of the report", func() bool { return len(p.core.Findings()) == 0 })
		p.stop()
	}
}

type undeletable struct {
	blob.Store
	denied atomic.Bool
}

func (u *undeletable) Delete(ctx context.Context, name string) error {
	if u.denied.Load() {
		return errors.New("deleting is denied")
	}
	return u.Store.Delete(ctx, name)
}

func TestTieredSweepFailureIsReportedSteadily(t *testing.T) {
	t.Parallel()
	b := newBucket()
	u := &undeletable{Store: b.Store}
	b.Store = u
	n := startNode(t, tiersTo(t, b), watchesBucket(t, "0"), withHTTP)
	n.topic("t", 1, tieredTopic())
	p := tieredAt(n.node)
	p.write(0, 4)
	p.awaitMoved(4)
	u.denied.Store(true)
	eventually(t, "the report", func() bool { return p.reports("tier_sweep", "denied") })
	eventually(t, "the metric", func() bool { return scrape(t, p.metrics)["sekali_tier_sweep_failed"] == 1 })
	failed := p.core.Tier().Status().Traffic.Delete.Failed
	eventually(t, "more sweeps", func() bool {
		if !p.reports("tier_sweep", "denied") {
			t.Fatal("the report has ended")
		}
		return p.core.Tier().Status().Traffic.Delete.Failed > failed+6
	})
	u.denied.Store(false)
	eventually(t, "the end of the report", func() bool { return len(p.core.Findings()) == 0 })
}

// Nothing tells these two directories apart, and the snapshot starts last.
func TestTieredSnapshotThatWinsDeletesNothing(t *testing.T) {
	t.Parallel()
	b := newBucket()
	original, fs := startTiered(t, b)
	original.stop()
	snapshot := fs.Snapshot()
	twin := tieredAt(startNodeOn(t, snapshot, tiersTo(t, b), watchesBucket(t, "0")).node)
	p := twin.core.Tier()
	eventually(t, "the original's delay", func() bool { return strings.Contains(p.Status().Sweep.Held, "delay is 24h") })
	twin.must(twin.store.DeleteTopic(twin.store.Catalog().ByName["t"].ID, func([]store.Topic) error { return nil }))
	original = tieredAt(startNodeOn(t, fs, tiersTo(t, b)).node)
	eventually(t, "the protest", func() bool { return strings.Contains(p.Status().Sweep.Held, "may be the original") })
	if !original.reports("tier_read_only", "snapshot") {
		t.Errorf("the original reports %+v", original.core.Findings())
	}
	original.wantRecords(0, 20)
}
