package tiersim

import (
	"errors"
	"slices"
	"strconv"

	"sekali/batch"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/tier"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
	"sekali/meta"
)

const (
	topicKey    = "topic/t"
	settingsKey = "config/topic/t"
	leaderKey   = "leader"
	idHeader    = "id"
	replicas    = 3
)

var (
	partition = tierformat.ID{Topic: [16]byte{1}}
	untiered  = plog.Config{
		SegmentBytes: 1 << 16, RetainMs: -1, RetainBytes: -1, IndexInterval: 256, IndexBytesMax: 1 << 12, Delete: true,
	}
)

// cluster is the replicas and the metadata of one partition, and what it should hold.
type cluster struct {
	w      *world
	state  *meta.State
	rev    meta.Rev
	policy tier.Policy
	nodes  [replicas]*node // nil: to be seeded
	leads  int
	epoch  int32
	place  vfs.Place // of its directories

	history, tail []batch.View // committed; at the leader alone
	twin          *plog.Log
	least, most   int64            // the log start must lie between them
	earlier       []tierformat.Key // to which damaged metadata may go back
}

func (c *cluster) leader() *node { return c.nodes[c.leads] }

func (c *cluster) end() int64 { return c.twin.Offsets().End }

func (c *cluster) set(ops ...meta.Op) {
	c.rev++
	c.state = c.state.With(meta.Change{Rev: c.rev, Ops: ops})
}

// touch gives a key a new revision.
func (c *cluster) touch(key string) { c.set(meta.Op{Key: key, Value: []byte("{}")}) }

func (c *cluster) key() (k tierformat.Key) {
	if item, exists := c.state.Get(partition.Key()); exists {
		var err error
		k, err = tierformat.DecodeKey(item.Value)
		c.w.must(err)
	}
	return k
}

// rewind makes a new twin of the history below an offset.
func (c *cluster) rewind(end int64) {
	c.history = slices.DeleteFunc(slices.Clone(c.history), func(v batch.View) bool { return v.BaseOffset() >= end })
	fs := vfs.NewMem()
	c.w.must(fs.MkdirAll(logDir, 0o700))
	var err error
	c.twin, _, err = plog.Open(plog.Options{
		Dir: logDir, Config: untiered, FS: fs, Clock: c.w.clock, Shared: c.w.shared, Epoch: 1 << 20,
		Persist: func(plog.MarkKind, int64) error { return nil },
	})
	c.w.must(err)
	c.w.must(c.twin.AppendAsFollower(slices.Concat(c.history...)))
	flush(c.twin)
}

func (c *cluster) openTxns() (pids []int64) {
	c.leader().log.OpenTxns(func(pid int64, _ int16, _ int64) bool {
		pids = append(pids, pid)
		return true
	})
	slices.Sort(pids)
	return pids
}

func (c *cluster) produce() {
	w := c.w
	for range 1 + w.rng.IntN(6) {
		switch open, dice := c.openTxns(), w.rng.IntN(10); {
		case dice < 4 && len(open) > 0:
			c.endTxn(pick(w, open...))
		case dice < 6 && len(open) > 0:
			c.appendBatch(pick(w, open...))
		case dice >= 8:
			w.pids++
			c.appendBatch(w.pids)
		default:
			c.appendBatch(-1)
		}
	}
	if flush(c.leader().log); w.rng.IntN(5) > 0 {
		c.commit()
	}
}

func (c *cluster) appendBatch(pid int64) {
	w := c.w
	b := batch.Builder{BaseTime: w.clock.Wall() - 100 - w.rng.Int64N(5000)}
	for i := range 1 + w.rng.Int32N(3) {
		r := batch.Record{OffsetDelta: i, TimeDelta: w.rng.Int64N(100), Value: make([]byte, w.rng.IntN(40))}
		if w.ids {
			r.Headers = []batch.Header{{Key: idHeader, Value: idAt(c.leader().log.Offsets().End + int64(i))}}
		}
		b.Add(r)
	}
	attrs, epoch, seq := batch.Attrs(0), int16(-1), int32(-1)
	if pid >= 0 {
		attrs, epoch, seq = batch.AttrTransactional, 0, 0
		for _, v := range slices.Concat(c.history, c.tail) {
			if p, _ := v.Producer(); p == pid {
				seq += v.Count()
			}
		}
	}
	v := b.Done(attrs, pid, epoch, seq)
	checked, err := v.Validate(batch.Limits{})
	w.must(err)
	in := plog.AppendIn{Batch: v, Checked: checked, Epoch: c.epoch, Version: 11}
	_, err = c.leader().log.Append(in)
	if unverified, ok := errors.AsType[*plog.RejectError](err); ok {
		in.Guard = unverified.Decision.Guard
		_, err = c.leader().log.Append(in)
	}
	w.must(err)
	c.tail = append(c.tail, v)
}

func idAt(offset int64) []byte { return strconv.AppendInt(nil, offset, 10) }

func (c *cluster) endTxn(pid int64) {
	m := batch.Marker{PID: pid, Commit: pick(c.w, true, false), Time: c.w.clock.Wall()}
	out, err := c.leader().log.AppendMarker(c.epoch, m, false)
	c.w.must(err)
	c.tail = append(c.tail, batch.AppendMarker(nil, out.Base, c.epoch, m))
}

func (c *cluster) commit() {
	c.w.must(c.twin.AppendAsFollower(slices.Concat(c.tail...)))
	c.history, c.tail = append(c.history, c.tail...), nil
	flush(c.twin)
	c.commitAt(c.leader())
}

func (c *cluster) commitAt(n *node) {
	flush(n.log)
	n.agreed = c.end()
	n.log.Commit(c.epoch, n.agreed)
}

// catchUp gives a follower all that is committed, and the leader's local start.
func (c *cluster) catchUp(i int) {
	if i == c.leads {
		return
	}
	w, start := c.w, c.leader().log.Offsets().Start
	if n := c.nodes[i]; n == nil || n.agreed < start {
		image, err := c.leader().log.Image()
		w.must(err)
		c.nodes[i] = c.seed(filesOf(image))
		image.Release()
	}
	n := c.nodes[i]
	c.dropTail(n)
	if at := slices.IndexFunc(c.history, func(v batch.View) bool { return v.BaseOffset() >= n.agreed }); at >= 0 {
		w.must(n.log.Replicate(c.epoch, slices.Concat(c.history[at:]...)))
	}
	c.commitAt(n)
	n.log.FollowStart(c.epoch, start)
	n.log.Tick(w.clock.Wall())
}

func (c *cluster) dropTail(n *node) {
	c.w.must(n.log.Follow(c.epoch))
	c.w.must(n.log.Truncate(c.epoch, n.agreed))
}

// lead elects a node. The former leader does not learn of it.
func (c *cluster) lead(i int) {
	c.leads, c.epoch, c.tail = i, c.epoch+1, nil
	c.touch(leaderKey)
	n := c.leader()
	if n.learn(); plog.Tiered(n.log).Diverged() {
		c.w.fail("B12", "a log with all committed records is taken for diverged")
	}
	_, err := n.log.Lead(c.epoch)
	c.w.must(err)
	c.commitAt(n)
}

func (c *cluster) elect() {
	i := (c.leads + 1 + c.w.rng.IntN(replicas-1)) % replicas
	c.catchUp(i)
	c.lead(i)
}

// electUnclean elects a replica that lacks some of the tier, or has other records there.
func (c *cluster) electUnclean() {
	if c.w.rng.IntN(3) == 0 { // a deposed leader keeps a long tail, and its successor uploads those offsets
		for range 20 {
			c.appendBatch(-1)
		}
		c.elect()
		for range 4 {
			c.produce()
		}
		c.w.calmly(func() { c.w.must(c.leader().upload()) })
	}
	k := c.key()
	i := slices.IndexFunc(c.nodes[:], func(n *node) bool { return n != nil && n.agreed < k.End })
	if i < 0 || !k.Holds() || c.txnAcross(k.End) {
		return
	}
	c.w.saw("unclean elections")
	if c.nodes[i].learn(); !plog.Tiered(c.nodes[i].log).Diverged() {
		c.w.fail("B12", "a log that agrees up to offset %d may lead after a tier end of %d", c.nodes[i].agreed, k.End)
	}
	c.nodes, c.earlier = [replicas]*node{}, nil
	c.nodes[i] = c.seed(func(put plog.PutFile) (store.Marks, error) {
		return store.Marks{Start: k.End, End: k.End, Recovery: k.End}, plog.EmptyImage(k.End, c.w.pids, put)
	})
	c.rewind(k.End)
	c.lead(i)
}

// txnAcross reports whether a twin that ends at an offset would lack the outcome of a transaction.
func (c *cluster) txnAcross(offset int64) bool {
	open := map[int64]bool{}
	for _, v := range c.history {
		if pid, _ := v.Producer(); pid >= 0 && v.BaseOffset() < offset {
			if open[pid] = true; v.Attrs().Control() {
				delete(open, pid)
			}
		}
	}
	return len(open) > 0
}

func (c *cluster) cutPower() {
	i := pick(c.w, c.leads, c.w.rng.IntN(replicas))
	n := c.nodes[i]
	if n == nil {
		return
	}
	n.stop()
	fs := n.fs.Crash(vfs.CrashPlan{Seed: c.w.rng.Uint64(), KeepUnsynced: pick(c.w, 0, 50, 100)})
	if c.nodes[i] = c.open(fs, n.marks, n.agreed); i == c.leads {
		c.dropTail(c.nodes[i])
		c.lead(i)
	}
}
