package tiersim

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"sekali/internal/storage/plog"
	"sekali/internal/tier"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

const (
	watchEvery = 30 * time.Second
	patience   = 3 * watchEvery
)

// secondStart starts the present metadata in another place, with a delete delay of a millisecond.
func (c *cluster) secondStart() {
	w, n := c.w, c.leader()
	if claimed, _ := tier.Claimed(c.state); !claimed {
		return
	}
	w.deliver()
	w.calmly(func() {
		_, err := n.tier.Check(n.ctx)
		w.must(err)
		other := &node{ctx: n.ctx, c: &cluster{w: w, state: c.state, rev: c.rev, place: c.place}}
		other.c.place.Mount = fmt.Sprint(w.rng.Uint64())
		pick(w, c.startCopy, c.startSnapshot, c.move, c.loseToTwin)(other)
	})
}

func (c *cluster) startCopy(other *node) {
	w := c.w
	w.saw("copies")
	other.c.place.Inode++
	writes, t := w.bucket.writes, other.tierWith(w.bucket, time.Millisecond)
	for range 2 {
		_, sweepErr := t.Sweep(other.ctx, time.Millisecond)
		if err := t.Protest(other.ctx); !errors.Is(err, tier.ErrCopy) || w.bucket.writes > writes {
			w.fail("B13", "a copy makes %d writes: %v, %v", w.bucket.writes-writes, err, sweepErr)
		}
		w.clock.Advance(patience)
	}
}

// startSnapshot runs beside the original, which must keep the claim.
func (c *cluster) startSnapshot(other *node) {
	w, n := c.w, c.leader()
	w.saw("snapshots")
	t := other.tierWith(w.bucket, time.Millisecond)
	_, early := t.Check(other.ctx)
	w.clock.Advance(watchEvery)
	_, own := n.tier.Check(n.ctx)
	w.clock.Advance(patience)
	if _, late := t.Check(other.ctx); own != nil || !errors.Is(late, tier.ErrTwin) {
		w.fail("B13", "a snapshot gets %v and then %v, its original %v", early, late, own)
	}
	w.must(t.Protest(other.ctx))
	for _, held := range []string{"either may be the original", "has been started"} {
		swept, err := n.tier.Sweep(n.ctx, deleteDelay)
		if w.must(err); !strings.Contains(swept.Held, held) {
			w.fail("B13", "after a protest the sweep gives %+v", swept)
		}
		w.must(n.tier.TakeOver(n.ctx))
	}
	c.earlier = nil
}

// settleIn fails unless a start on another mount gets the claim by waiting.
func (n *node) settleIn(t *tier.Tier) {
	_, early := t.Check(n.ctx)
	n.c.w.clock.Advance(patience)
	if _, err := t.Check(n.ctx); err != nil {
		n.c.w.fail("B13", "a directory that has moved gets %v and then %v", early, err)
	}
}

// move takes the volumes to other hosts.
func (c *cluster) move(other *node) {
	c.w.saw("moves")
	c.place = other.c.place
	for _, n := range c.nodes {
		if n != nil {
			n.tier = n.newTier(n.bucket)
		}
	}
	c.leader().settleIn(c.leader().tier)
}

// loseToTwin lets a snapshot start while the original is away, delete the topic and sweep. The original returns within
// its own delay, may stop again, and takes the bucket back much later. checkDeletion judges the twin's work.
func (c *cluster) loseToTwin(other *node) {
	w, n := c.w, c.leader()
	if !c.key().Holds() {
		return
	}
	w.saw("twins that win")
	t := other.tierWith(w.bucket, time.Millisecond)
	other.settleIn(t)
	other.c.set(meta.Op{Key: topicKey})
	stays := pick(w, true, false)
	for i := range 16 {
		if i == 2 || i > 2 && stays {
			w.must(n.tier.Protest(n.ctx))
		}
		_, err := t.Sweep(other.ctx, time.Millisecond)
		w.must(err)
		w.clock.Advance(deleteDelay / 4)
	}
	w.must(n.tier.TakeOver(n.ctx))
	c.earlier = nil
	w.must(n.maintain())
}

// audit runs among faults, when nothing is wrong with the objects.
func (c *cluster) audit() {
	n := c.leader()
	_, suspects, err := n.writer().Scrub(n.ctx, n.partition(), 0, nil)
	c.w.note(err)
	if len(suspects) == 0 { // a download was not damaged twice
		out, err := n.writer().Audit(n.ctx, n.partition(), nil)
		if c.w.note(err); err == nil && len(out.Flaws)+len(out.Mended) > 0 {
			c.w.fail("B14", "the audit of sound objects finds %+v", out)
		}
	}
}

// rot removes or damages an object. What the disk has of it must stay there until it is uploaded again, and the rest
// must be reported until an operator puts the object back.
func (c *cluster) rot() {
	w, n := c.w, c.leader()
	w.deliver()
	w.calmly(func() {
		if pick(w, true, false) { // the next leader has other segments
			c.produce()
			w.must(n.upload())
			c.elect()
			n = c.leader()
			c.tick()
		}
		n.learn()
		if w.must(n.maintain()); !c.key().Holds() || !c.policy.Tier.On {
			return
		}
		n.learn()
		m, err := tierformat.LoadManifest(n.ctx, n.bucket, c.key())
		w.must(err)
		o := pick(w, pick(w, m.Objects...), m.Objects[len(m.Objects)-1])
		if start := n.log.Offsets().Start; start < m.End && pick(w, true, false) {
			o = m.Overlap(start, m.End)[0] // the disk may have only a part of it
		}
		name := pick(w, o.Log(partition), o.Index(partition))
		if !o.Cut { // its last byte may not count
			c.spoil(m, o, name)
		}
	})
}

func (c *cluster) spoil(m tierformat.Manifest, o tierformat.Object, name string) {
	w, n := c.w, c.leader()
	good, absent := w.bucket.objects[name], pick(w, true, false)
	n.log.Tick(w.clock.Wall()) // it uses up what earlier releases have granted
	n.log.Tick(w.clock.Wall())
	start := n.log.Offsets().Start
	w.bucket.objects[name] = bytes.Clone(good)
	w.bucket.objects[name][len(good)-1] ^= 1
	if absent {
		delete(w.bucket.objects, name)
		c.sweepMisses()
	}
	if c.tick(); start < o.Next && n.log.Offsets().Start >= o.Next {
		w.fail("B14", "the disk has given up the offsets of %s, which is bad", name)
	}
	start = n.log.Offsets().Start
	_, suspects, err := n.tier.Scrub(n.ctx, n.partition(), o.From, nil)
	w.must(err)
	w.spoiled = name
	out, err := n.tier.Audit(n.ctx, n.partition(), suspects)
	w.must(err)
	w.spoiled = ""
	local := plog.Tiered(n.log).Survey(w.clock.Wall())
	unfinished := slices.ContainsFunc(local.Segments, func(s plog.SegmentInfo) bool {
		return s.Base < o.Next && (!s.Sealed || s.Next > local.Ready)
	})
	switch whole := start <= max(o.From, m.Start); {
	case len(out.Mended)+len(out.Flaws) == 0:
		w.fail("B14", "%s is bad, and the audit finds nothing", name)
	case start >= o.Next || unfinished:
		w.saw("objects lost")
	case len(out.Mended) != 1 || whole && len(out.Flaws) > 0:
		w.fail("B14", "the disk has %s from offset %d on, and the audit gives %+v", name, start, out)
	case whole:
		w.saw("objects replaced")
		c.checkAll()
	default:
		w.saw("objects split")
	}
	w.bucket.objects[name], c.earlier = good, nil // backups may name it
}

// sweepMisses fails unless a sweep reports one missing object, and spares all that might replace it.
func (c *cluster) sweepMisses() {
	w, n := c.w, c.leader()
	before := maps.Clone(w.bucket.objects)
	swept, err := n.tier.Sweep(n.ctx, deleteDelay)
	w.must(err)
	if swept.Missing != 1 || slices.ContainsFunc(slices.Collect(maps.Keys(before)), func(name string) bool {
		_, stays := w.bucket.objects[name]
		return !stays && (strings.HasPrefix(name, tierformat.SegmentsPrefix) ||
			strings.HasPrefix(name, tierformat.BackupsPrefix))
	}) {
		w.fail("B14", "with an object missing the sweep gives %+v", swept)
	}
}
