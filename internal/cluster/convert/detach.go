package convert

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"sekali/internal/cluster"
	"sekali/internal/cluster/bootstrap"
	"sekali/internal/cluster/etcdmeta"
	"sekali/internal/storage/store"
	"sekali/internal/tier"
	"sekali/internal/tier/stored"
	"sekali/internal/vfs"
	"sekali/meta"
)

// ErrIncomplete rejects the detaching of a copy that is known to lack something.
var ErrIncomplete = errors.New("this node may lack acknowledged records")

// Options are the choices of Detach.
type Options struct {
	AcceptLoss bool // go on although Findings.Whole is false
	DryRun     bool
	Runs       func(peer string) bool // whether another node's process is there
}

// Findings is what a directory lacks, by the latest metadata that it has.
type Findings struct {
	Single   bool     // it is a single node's, so there is nothing to detach
	Alone    bool     // the cluster has no other node
	Tiered   bool     // the cluster uses a bucket
	Revision meta.Rev // of that metadata

	Behind  []string // partitions whose copy is outside the ISR, or damaged
	Missing []string // partitions without a copy here
	Unknown []string // directories of partitions that the metadata does not have
	Running []int32  // other nodes, which may have gone on
	// OldMetadata says that the node has seen later metadata than it has now. Unread is why etcd's was not used.
	OldMetadata bool
	Unread      error
}

// Whole reports whether the node had everything that was acknowledged when it stopped, and no other is known to run.
func (f Findings) Whole() bool {
	return len(f.Behind)+len(f.Missing)+len(f.Running) == 0 && !f.OldMetadata && f.Unread == nil
}

// Detach makes a cluster node a single node, whose leader epochs and producer ids lie above those of the cluster. It
// deletes no partition. With ErrIncomplete the findings say why nothing was done.
func Detach(ctx context.Context, c store.Config, o Options) (f Findings, err error) {
	clustered, err := isClusterNode(c)
	if err != nil {
		return f, err
	}
	f.Single = !clustered
	if clustered {
		c.Cluster = &store.Cluster{}
	}

	lock, err := store.Lock(c)
	if err != nil {
		return f, err
	}
	defer release(lock, &err)

	if clustered {
		f, err = separate(ctx, c, o)
	}
	if err != nil || o.DryRun {
		return f, err
	}
	return f, tidy(ctx, c)
}

// separate ends with the deciding write. Up to there it changes only what a cluster node does not depend on.
func separate(ctx context.Context, c store.Config, o Options) (f Findings, err error) {
	place, _ := bootstrap.ReadPlace(c.FS, c.Dir) // without it the metadata still names the nodes
	// A node whose first start has not yet copied the metadata into etcd still has the single node's.
	if place.Importing {
		f.Alone = true
		if o.DryRun {
			return f, nil
		}
		if err := store.Renumber(c.FS, c.Dir, place.Single); err != nil {
			return f, err
		}
		return f, dropFeature(c, &meta.State{}) // the features are still those of the single node
	}

	state, rev, err := f.readLatest(c)
	if err != nil {
		return f, err
	}
	view := cluster.NewView(state, f.Revision)
	f.Tiered = stored.InUse(state)
	epoch, err := f.examine(c, view, o.Runs)
	if err != nil || o.DryRun {
		return f, err
	}
	if !f.Whole() && !o.AcceptLoss {
		return f, ErrIncomplete
	}

	// The latest metadata becomes the single node's own files.
	ops := append(cluster.DropThrottles(state), view.RaiseEpoch(epoch))
	if f.Tiered {
		ops = append(ops, tier.Disown(state, false))
	}
	log, snapshot := meta.Image(state.With(meta.Change{Rev: rev + 1, Ops: ops}), rev+1)
	if err := vfs.WriteFileAtomic(c.FS, c.Dir, meta.SnapshotName, snapshot); err != nil {
		return f, err
	}
	if err := vfs.WriteFileAtomic(c.FS, c.Dir, meta.LogName, log); err != nil {
		return f, err
	}

	if err := store.Renew(ctx, c.FS, c.Dir, c.Clock.Wall(), 0); err != nil {
		return f, err
	}
	// A replica's marks end at its high watermark, so the next start must look at what lies behind them.
	if err := vfs.IgnoreMissing(c.FS.Remove(path.Join(c.Dir, store.CleanFile))); err != nil {
		return f, err
	}
	return f, dropFeature(c, state)
}

// readLatest returns the newer of etcd's content and its copy for tools, and the higher of their revisions.
func (f *Findings) readLatest(c store.Config) (*meta.State, meta.Rev, error) {
	state, rev, unread := etcdmeta.Read(path.Join(c.Dir, store.QuorumDir))
	copied, copyRev, err := readMeta(c)
	if unread != nil && err != nil {
		return nil, 0, fmt.Errorf("%s has no metadata that can be read (%w; %w); detach another node", c.Dir, unread, err)
	}

	// Until the first start after Init has rewritten the files, they count the revisions of the single node.
	newer := err == nil && copyRev > rev && len(cluster.NewView(copied, copyRev).Nodes()) > 0
	f.Revision, f.Unread = rev, unread
	if unread != nil || newer {
		state, f.Revision = copied, copyRev
	}
	return state, max(rev, copyRev), nil
}

// examine compares the directory with a view, and returns the largest leader epoch that its logs have filed.
func (f *Findings) examine(c store.Config, v *cluster.View, runs func(string) bool) (int32, error) {
	id, err := store.ReadIdentity(c.FS, c.Dir)
	ledger, ledgerErr := store.ReadReplicas(c.FS, c.Dir)
	if err != nil && ledgerErr != nil {
		return 0, fmt.Errorf("%s does not say which node it is, and may never have served: %w", c.Dir, err)
	} else if err != nil {
		id = ledger.Identity
	}

	found, epoch, err := store.Partitions(c.FS, c.Dir)
	if err != nil {
		return 0, err
	}
	here := map[cluster.TP]bool{}
	for _, tp := range found {
		key := cluster.TP{Topic: tp.ID, Partition: tp.Partition}
		t := v.TopicByID(tp.ID)
		beyondLast := t != nil && !t.Deleting && int(tp.Partition) >= len(t.Partitions)
		if t == nil || beyondLast {
			f.Unknown = append(f.Unknown, tp.String())
		}
		here[key] = true
	}

	// What an ISR says of another directory that had this id, it does not say of this one.
	self := v.Node(id.NodeID)
	own := self == nil || self.Directory == id.DirectoryID
	for t := range v.Topics() {
		for n, p := range t.Partitions {
			name := fmt.Sprint(t.Name, "-", n)
			marked := ledger.Copies[store.Replica{ID: t.ID, Partition: int32(n)}]
			if !here[cluster.TP{Topic: t.ID, Partition: int32(n)}] {
				f.Missing = append(f.Missing, name)
			} else if p == nil || !own || marked || !v.Holds(id.NodeID, p) {
				f.Behind = append(f.Behind, name)
			}
		}
	}
	slices.Sort(f.Behind)
	slices.Sort(f.Missing)

	roster, _ := cluster.ReadRoster(v.State(), nil)
	for _, m := range roster.Members {
		if m.ID != id.NodeID && runs(m.Peer) {
			f.Running = append(f.Running, m.ID)
		}
	}

	f.Alone = slices.Equal(roster.IDs(), []int32{id.NodeID})
	f.OldMetadata = ledger.Rev > v.Rev()
	return epoch, nil
}

func dropFeature(c store.Config, state *meta.State) error {
	features, err := store.Features(c.FS, c.Dir)
	if err != nil {
		return err
	}
	return store.WriteFeatures(c.FS, c.Dir, store.SingleNodeFeatures(features, state)...)
}

// tidy removes the cluster's keys and files from a single node's directory.
func tidy(ctx context.Context, c store.Config) error {
	// The deciding write of an interrupted run may not be durable yet.
	if err := c.FS.SyncDir(c.Dir); err != nil {
		return err
	}

	state, _, err := readMeta(c)
	if err != nil {
		return err
	}

	// A restored directory that has never started as a cluster must still not serve beside the one that it came from.
	drops := slices.DeleteFunc(cluster.DropKeys(state), func(op meta.Op) bool { return op.Key == cluster.OriginKey })
	for some := range slices.Chunk(drops, meta.OpsMax) {
		m, closer, err := meta.Open(c.Dir, c.FS, c.Clock)
		if err != nil {
			return err
		}
		_, err = m.Txn(ctx, nil, some)
		if err := errors.Join(err, closer.Close()); err != nil {
			return err
		}
	}
	return store.RemoveClusterFiles(c.FS, c.Dir)
}
