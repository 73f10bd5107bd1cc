package tiersim

import (
	"context"
	"errors"
	"io"
	"os"
	"path"
	"time"

	"sekali/internal/blob"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/tier"
	"sekali/internal/tier/stored"
	"sekali/internal/tier/tierformat"
	"sekali/internal/tier/tierread"
	"sekali/internal/tier/whole"
	"sekali/internal/vfs"
	"sekali/meta"
)

const (
	dataDir = "/data"
	logDir  = dataDir + "/t-0"
)

// node is one start of a replica.
type node struct {
	c     *cluster
	ctx   context.Context
	stop  context.CancelFunc
	fs    *vfs.Mem
	marks store.Marks
	log   *plog.Log

	segmentBytes int64 // replicas roll at different offsets
	agreed       int64 // below it the log is the cluster's history
	key          tierformat.Key
	known        bool
	policy       tier.Policy
	settings     meta.Cond

	bucket blob.Store
	tier   *tier.Tier
	reader *tierread.Reader
}

func (c *cluster) open(fs *vfs.Mem, marks store.Marks, agreed int64) *node {
	w := c.w
	n := &node{c: c, fs: fs, marks: marks, agreed: agreed, segmentBytes: 300 + w.rng.Int64N(600)}
	n.ctx, n.stop = context.WithCancel(context.Background())
	n.learn()
	var err error
	n.log, _, err = plog.Open(plog.Options{
		Dir: logDir, TopicID: partition.Topic, Config: n.policy.Config, FS: fs, Clock: w.clock, Shared: w.shared,
		Replicated: true, LogStart: marks.Start, Recovery: marks.Recovery, Mark: marks.End, Persist: n.persist,
		Tier: func() plog.TierMark {
			return plog.TierMark{Known: n.known, Start: n.key.Start, End: n.key.End, Epoch: n.key.Epoch,
				Uploading: n.known && !n.key.Paused}
		},
	})
	w.must(err)
	n.bucket = stored.Bucket(fs, dataDir, w.bucket)
	n.tier = n.newTier(n.bucket)
	n.reader, err = tierread.New(tierread.Config{
		Context: n.ctx, Bucket: n.bucket, Clock: w.clock, CacheBytes: 1 << w.rng.IntN(16),
	})
	w.must(err)
	return n
}

// seed starts a node with the files that fill puts.
func (c *cluster) seed(fill func(plog.PutFile) (store.Marks, error)) *node {
	fs := vfs.NewMem()
	c.w.must(vfs.MkdirAllSync(fs, logDir, 0o700))
	marks, err := fill(func(name string, _ int64, content io.Reader) error {
		f, err := fs.OpenFile(path.Join(logDir, name), os.O_RDWR|os.O_CREATE, 0o600)
		c.w.must(err)
		b, err := io.ReadAll(content)
		c.w.must(err)
		_, err = f.WriteAt(b, 0)
		return errors.Join(err, f.Datasync(), f.Close())
	})
	c.w.must(errors.Join(err, fs.SyncDir(logDir)))
	return c.open(fs, marks, marks.End)
}

func filesOf(m *plog.Image) func(plog.PutFile) (store.Marks, error) {
	return func(put plog.PutFile) (store.Marks, error) {
		recovery, err := m.Files(put)
		return store.Marks{Start: m.Start, End: m.End, Recovery: recovery}, err
	}
}

func (n *node) persist(kind plog.MarkKind, offset int64) error {
	switch kind {
	case plog.MarkStart:
		n.marks.Start = offset
	case plog.MarkRecovery:
		n.marks.Recovery = offset
	case plog.MarkDurable:
		n.marks.End = offset
	case plog.MarkClean:
	}
	return nil
}

func (n *node) newTier(b blob.Store) *tier.Tier { return n.tierWith(b, deleteDelay) }

func (n *node) tierWith(b blob.Store, delay time.Duration) *tier.Tier {
	w := n.c.w
	return tier.New(tier.Config{
		Bucket: b, Meta: metadata{n: n}, Now: w.clock.Wall, Random: w.rng.Uint64,
		ChunkBytes: pick(w, 200, 1+w.rng.Int64N(500)), Delay: func() time.Duration { return delay },
		PageObjects: pick(w, 1, 3, 64, 0), AllowPages: func() bool { return true },
		Home: tier.Home{Place: n.c.place, WatchMs: watchEvery.Milliseconds()}, Mono: w.clock.Mono,
		Topics: func(state *meta.State) (map[[16]byte]bool, error) {
			return map[[16]byte]bool{partition.Topic: asIn(state, topicKey).Rev != 0}, nil
		},
	})
}

// writer is a new one for a step within a step, which could not wait for the outer one's claim.
func (n *node) writer() *tier.Tier {
	if n.c.w.depth > 1 {
		return n.newTier(n.bucket)
	}
	return n.tier
}

// learn applies the current metadata.
func (n *node) learn() {
	n.key, n.known = n.c.key(), asIn(n.c.state, partition.Key()).Rev != 0
	n.policy, n.settings = n.c.policy, asIn(n.c.state, settingsKey)
	if n.policy.SegmentBytes = n.segmentBytes; n.log != nil {
		n.log.Configure(n.policy.Config)
	}
}

func (n *node) partition() tier.Partition {
	return tier.Partition{Log: n.log, Lead: func(state *meta.State) (tier.Policy, []meta.Cond, error) {
		if n != n.c.leader() || asIn(state, settingsKey) != n.settings {
			return tier.Policy{}, nil, plog.ErrNotLeader
		}
		return n.policy, []meta.Cond{asIn(state, leaderKey), asIn(state, topicKey), n.settings}, nil
	}}
}

func (n *node) Of(*plog.Log) whole.Remote { return n.reader.Of(partition, n.key) }

func (n *node) whole() whole.Log { return whole.Log{Local: n.log, Tiers: n} }

func (n *node) maintain() error { return n.writer().Maintain(n.ctx, n.c.state, n.partition()) }

func (n *node) upload() (err error) {
	if t := n.writer(); t.Due(n.c.state, n.partition()).Ready {
		_, err = t.Upload(n.ctx, n.partition())
	}
	return err
}

func (n *node) sweep() error {
	_, err := n.writer().Sweep(n.ctx, deleteDelay)
	return err
}

func flush(l *plog.Log) {
	var r plog.Round
	l.BeginSync(&r)
	l.EndSync(&r, errors.Join(r.StartWrite(), r.Datasync()))
}
