package tiersim

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"sekali/internal/blob"
	"sekali/internal/storage/plog"
	"sekali/internal/tier"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

type step struct {
	name   string
	weight int
	run    func()
}

// steps returns what may happen next. A failed call is no finding, since the checks judge what it has left.
func (w *world) steps() []step {
	c := w.owner
	list := []step{
		{"produce", 24, c.produce},
		{"upload", 16, func() { w.note(c.leader().upload()) }},
		{"maintain", 10, func() { w.note(c.leader().maintain()) }},
		{"tick", 16, c.tick},
		{"learn", 2, c.leader().learn},
		{"replicate", 2, func() { c.catchUp(w.rng.IntN(replicas)) }},
		{"elect", 3, c.elect},
		{"power cut", 2, c.cutPower},
		{"delete records", 2, c.deleteRecords},
		{"configure", 2, c.configure},
		{"sweep", 5, func() { c.earlier = nil; w.note(c.leader().sweep()) }},
		{"audit", 2, c.audit},
		{"late requests", 2, w.deliver},
		{"outage", 3, func() { w.bucket.down = !w.bucket.down && w.fault(25) }},
	}
	if w.depth > 1 {
		return list
	}
	return append(list,
		step{"wait", 3, w.wait}, step{"unclean election", 1, c.electUnclean}, step{"backup", 2, c.backUp},
		step{"disaster", 1, w.disaster}, step{"rival", 1, c.rival}, step{"wrong bucket", 1, c.wrongBucket},
		step{"lost metadata", 1, c.rollBack}, step{"slow upload", 1, c.slowUpload},
		step{"second start", 2, c.secondStart}, step{"rot", 3, c.rot}, step{"blind sweeps", 1, c.sweepBlindly})
}

func (w *world) step() {
	w.depth++
	defer func() { w.depth-- }()
	list, total := w.steps(), 0
	for _, s := range list {
		total += s.weight
	}
	for dice := w.rng.IntN(total); dice >= list[0].weight; list = list[1:] {
		dice -= list[0].weight
	}
	w.logf("%s", list[0].name)
	w.clock.Advance(time.Duration(w.rng.IntN(1000)) * time.Millisecond)
	w.owner.allowRetention()
	list[0].run()
	w.owner.allowRetention()
}

func (w *world) deliver() {
	w.rng.Shuffle(len(w.late), func(i, j int) { w.late[i], w.late[j] = w.late[j], w.late[i] })
	for _, change := range w.late {
		change()
	}
	w.late = nil
}

// wait lets the delete delay pass, which no request outlasts.
func (w *world) wait() {
	w.deliver()
	w.clock.Advance(deleteDelay)
}

func (c *cluster) tick() {
	n := c.leader()
	before := n.log.Offsets().Start
	flush(n.log)
	n.log.Tick(c.w.clock.Wall())
	c.w.calmly(func() { c.w.note(n.tier.Release(n.ctx, n.log)) })
	n.log.Tick(c.w.clock.Wall())
	if start := n.log.Offsets().Start; n.policy.Tier.On && start > max(before, n.key.End) {
		c.w.fail("B5", "the local start %d has passed the tier end %d", start, n.key.End)
	}
}

func (c *cluster) deleteRecords() {
	w, n := c.w, c.leader()
	offset := c.least + w.rng.Int64N((c.end()-c.least)/pick[int64](w, 1, 4, 8)+1)
	c.most = max(c.most, offset)
	err := n.writer().DeleteBefore(n.ctx, n.partition(), offset)
	if w.note(err); err == nil {
		c.least = max(c.least, offset)
	}
}

func (c *cluster) configure() {
	w := c.w
	p := tier.Policy{
		Config: untiered, DeleteOnDisable: true, CopyDisabled: w.rng.IntN(12) == 0,
		LagMs: pick[int64](w, 0, 0, 0, -1, 8000), LagBytes: pick[int64](w, -1, 500),
	}
	p.RetainBytes = pick[int64](w, -1, -1, 1500, 4000)
	p.RetainMs = pick(w, -1, -1, -1, 30000, 2*deleteDelay.Milliseconds())
	p.Tier = plog.TierConfig{On: w.rng.IntN(7) > 0, LocalMs: pick[int64](w, 5000, 20000),
		LocalBytes: pick[int64](w, 0, 300, 1000)}
	if w.ids {
		p.IDs.WindowMs, p.IDs.Header = 60000, idHeader
	}
	w.logf("tier %+v, retention %d ms, %d bytes, copy disabled %t", p.Tier, p.RetainMs, p.RetainBytes, p.CopyDisabled)
	c.policy, c.earlier = p, nil
	c.touch(settingsKey)
}

// rollBack loses uploads from the metadata whose records have left the disk. Sweeps come before the leader notices.
func (c *cluster) rollBack() {
	w, n := c.w, c.leader()
	w.deliver()
	now := c.key()
	i := slices.IndexFunc(c.earlier, func(k tierformat.Key) bool {
		return k.Start == now.Start && k.End < n.log.Offsets().Start && k.Seq >= now.Seq-100
	})
	if i < 0 || !now.Holds() || !c.policy.Tier.On {
		return
	}
	w.saw("lost keys")
	op := meta.Op{Key: partition.Key()}
	if now.Start > 0 || pick(w, true, false) {
		op.Value = c.earlier[i].Encode()
	}
	c.set(op)
	n.learn()
	w.calmly(func() {
		c.sweepTwice()
		w.must(n.maintain())
	})
	c.earlier = nil
}

func (c *cluster) sweepTwice() {
	c.earlier = nil
	c.w.must(c.leader().sweep())
	c.w.wait()
	c.w.must(c.leader().sweep())
}

// sweepBlindly cannot read the current manifest for a whole delete delay.
func (c *cluster) sweepBlindly() {
	w, n := c.w, c.leader()
	w.deliver()
	c.earlier = nil
	w.calmly(func() {
		t := n.newTier(lacking{n.bucket, func(name string) bool { return name == c.key().Manifest }})
		for range 2 {
			_, err := t.Sweep(n.ctx, deleteDelay)
			w.note(err)
			w.wait()
		}
	})
}

// slowUpload takes longer than the delete delay.
func (c *cluster) slowUpload() {
	n := c.leader()
	c.w.calmly(func() {
		_, err := n.newTier(slowBucket{n.bucket, c}).Upload(n.ctx, n.partition())
		c.w.must(err)
	})
}

type slowBucket struct {
	blob.Store
	c *cluster
}

func (b slowBucket) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	if strings.HasSuffix(name, tierformat.ManifestSuffix) {
		b.c.sweepTwice()
	}
	return b.Store.Put(ctx, name, body, size)
}

// rival starts a second cluster on the prefix, or a copy of this one from before its last start or upload.
func (c *cluster) rival() {
	w, n := c.w, c.leader()
	other := &cluster{w: w, state: pick(w, c.state, &meta.State{}), rev: c.rev}
	w.calmly(func() {
		size, err := n.tier.Upload(n.ctx, n.partition())
		if w.must(err); size == 0 {
			_, err = n.newTier(n.bucket).Check(n.ctx)
		}
		w.must(err)
		w.checkReadOnly(&node{c: other, ctx: n.ctx})
	})
}

func (c *cluster) wrongBucket() {
	if claimed, _ := tier.Claimed(c.state); !claimed {
		return
	}
	w, n, empty := c.w, c.leader(), c.w.newBucket()
	w.calmly(func() {
		t := n.newTier(empty)
		n.log.Tick(w.clock.Wall())
		_, waited := plog.Tiered(n.log).Expired()
		w.note(t.Release(n.ctx, n.log))
		if _, waits := plog.Tiered(n.log).Expired(); waited && !waits {
			w.fail("B9", "segments may leave the disk although the bucket is empty")
		}
		_, uploadErr := t.Upload(n.ctx, n.partition())
		_, err := t.Check(n.ctx)
		if !errors.Is(err, tier.ErrNotOwner) || c.key().Holds() && t.TakeOver(n.ctx) == nil || empty.writes > 0 {
			w.fail("B9", "%d writes to a bucket without the claim: %v, %v", empty.writes, uploadErr, err)
		}
	})
}

// finish ends all faults. The backlog must then go, and the sweep must leave nothing but what is needed.
func (w *world) finish() {
	w.quiet = true
	w.logf("finish")
	c, n := w.owner, w.owner.leader()
	for _, pid := range c.openTxns() {
		c.endTxn(pid)
	}
	c.appendBatch(-1) // what a failed upload has left is dead only after the next one
	c.commit()
	w.wait()
	c.allowRetention()
	if w.ids { // retention waits for the ids, which a new leader keeps for a while after its first tick
		c.tick()
		w.wait()
		c.allowRetention()
		c.tick()
	}
	w.must(errors.Join(n.maintain(), n.upload()))
	c.tick() // the active segment rolls
	w.must(n.maintain())
	w.must(n.upload())
	if b := n.tier.Due(c.state, n.partition()); b != (tier.Backlog{}) {
		w.fail("progress", "the backlog stays at %+v", b)
	}
	c.checkRetained()
	c.sweepTwice() // a snapshot's protest may outlast the first two
	c.sweepTwice()
	c.checkAll()
	w.checkOrphans()
	for _, name := range w.finishedBackups() {
		w.restore(name).checkAll()
	}
	w.logf("delete the topic and its backups")
	c.set(meta.Op{Key: topicKey})
	w.use(nil)
	for _, name := range w.bucket.names(tierformat.BackupsPrefix) {
		delete(w.bucket.objects, name)
	}
	_, err := n.tier.Check(n.ctx)
	w.must(err)
	c.sweepTwice()
	c.sweepTwice()
	if left := w.bucket.names(""); len(left) != 1 || asIn(c.state, partition.Key()).Rev != 0 {
		w.fail("orphan", "a deleted topic leaves %+v and %v", c.key(), left)
	}
}
