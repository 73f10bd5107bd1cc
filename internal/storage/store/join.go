package store

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"sekali/internal/protect"
	"sekali/internal/vfs"
	"sekali/meta"
)

// join is recover on a cluster node. Nothing in the directory changes before it is known to be this node's.
func (s *Store) join() error {
	began := s.c.Clock.Mono()
	if m := s.cl; m.Prepare == nil || m.Hosts == nil || m.Applied == nil || m.Changed == nil || m.Place == nil {
		return errors.New("store: Config.Cluster lacks a hook")
	}

	marked, err := checkClusterDir(s.c)
	if err != nil {
		return err
	}
	ledger, ledgerErr := ReadReplicas(s.c.FS, s.c.Dir)
	state, rev, err := s.meet(ledger)
	if err != nil {
		return err
	}
	if ledgerErr != nil && !s.cl.fresh {
		s.c.notice(Notice{Kind: NoticeCheckpoint, Path: path.Join(s.c.Dir, ReplicasFile), Err: ledgerErr})
	}

	if !marked {
		if err := WriteClusterFormat(s.c.FS, s.c.Dir); err != nil {
			return fmt.Errorf("store: %s: %w", FormatFile, err)
		}
	}
	if err := s.identify(); err != nil {
		return err
	}

	if err := s.takeCleanFile(); err != nil {
		return err
	}
	if err := s.wal.recover(); err != nil {
		return err
	}

	s.past = newPastDefaults(state)
	s.absorb(state, meta.Change{Rev: rev, Ops: state.Since(&meta.State{})})
	s.gaps = Adopted(state)
	s.applied = rev
	s.defaults = s.storedDefaults()
	s.past.add(s.defaults)
	s.warnOfCopies()
	if err := s.openReplicas(ledger); err != nil {
		return err
	}

	s.report("copy of the metadata", s.copyView(true))
	s.recovery.Clean = s.clean
	s.recovery.Took = s.c.Clock.Mono() - began
	s.cl.Applied()
	return nil
}

// meet reads the cluster's metadata and tests that the directory belongs to it. The first node of a new cluster gives
// it its id.
func (s *Store) meet(ledger Replicas) (*meta.State, meta.Rev, error) {
	id, err := ReadIdentity(s.c.FS, s.c.Dir)
	if errors.Is(err, errNotExist) { // a new directory id would make the cluster take every copy here for lost
		id, err = ledger.Identity, nil
		s.id.DirectoryID = ledger.DirectoryID
		s.cl.fresh = ledger.Copies == nil
	}

	numbered := s.c.NodeID != 0 || (s.c.NewNodeID != nil && *s.c.NewNodeID == 0)
	switch {
	case s.cl.fresh:
	case err != nil:
		return nil, 0, fmt.Errorf("%w; move %s aside and start the node again (without the file it is written again)",
			err, path.Join(s.c.Dir, PropertiesFile))
	case numbered && id.NodeID != s.c.NodeID:
		return nil, 0, fmt.Errorf("%w: %s is of node %d, but this is node %d: give each node its own directory",
			ErrIdentity, s.c.Dir, id.NodeID, s.c.NodeID)
	}

	ctx, done := s.deadline(context.Background())
	defer done()
	state, rev, err := s.named(ctx, id.ClusterID == "")
	if err != nil {
		return nil, 0, s.metaError(ctx, err)
	}

	it, _ := state.Get(clusterKey)
	s.id.ClusterID = string(it.Value)
	for _, own := range []string{id.ClusterID, ledger.ClusterID} {
		if own != "" && own != s.id.ClusterID {
			return nil, 0, fmt.Errorf("%w: %s is of cluster %q, which is not the one that this node has joined: give "+
				"the node its own directory, or a new one", ErrIdentity, s.c.Dir, own)
		}
	}
	if rev < ledger.Rev { // newer topics would pass for deleted ones
		return nil, 0, fmt.Errorf("%w: the cluster's metadata ends at revision %d, but %s has seen %d: it was put back "+
			"from an older copy. Keep this directory, which may hold records of topics that the cluster has forgotten",
			ErrBehind, rev, s.c.Dir, ledger.Rev)
	}
	if _, _, err := ReadCatalog(state); err != nil {
		return nil, 0, err
	}
	return state, rev, s.readRenewed(state)
}

// named returns the metadata. If the cluster has no id yet and mayName is set, it first gives it one.
func (s *Store) named(ctx context.Context, mayName bool) (*meta.State, meta.Rev, error) {
	for {
		state, rev, err := s.c.Meta.Snapshot(ctx)
		if err != nil {
			return nil, 0, err
		}
		if _, ok := state.Get(clusterKey); ok || !mayName {
			return state, rev, nil
		}

		id, err := newID(s.c.Rand)
		if err != nil {
			return nil, 0, err
		}

		// Another node may be first, or the outcome unknown. Either way the next snapshot tells.
		_, err = s.c.Meta.Txn(ctx, []meta.Cond{{Key: clusterKey}}, []meta.Op{{Key: clusterKey, Value: []byte(id.String())}})
		if err != nil && !errors.Is(err, meta.ErrUnknown) {
			return nil, 0, err
		}
	}
}

// openReplicas opens the copies that this node answers for and creates the replicas that are new. Without a ledger
// nothing says what the node had acknowledged: it then answers for all that it hosts, and goes on doing so after a
// crash, since the new ledger lists them.
func (s *Store) openReplicas(ledger Replicas) error {
	found, err := s.settleReplicas(ledger)
	if err != nil {
		return err
	}

	for _, t := range s.cat.Load().ByID {
		for _, p := range t.parts {
			marked, listed := ledger.Copies[p.replica()]
			if listed || found[p] || (ledger.Copies == nil && s.cl.Hosts(p.tp)) {
				p.hosted, p.marked = true, marked
				p.away.Store(false)
			}
		}
	}

	if err := s.mayOpen(); err != nil {
		return err
	}
	if !s.cl.fresh || len(found) > 0 {
		s.loadOffsets()
	}
	opened := s.openAll()
	_ = s.sync.flush(opened, false) // a log whose flush failed is offline and says so
	s.showAll()

	if s.cl.fresh { // it has yet to copy them, which is no fault
		s.parts(func(p *part) { p.told = errors.Is(p.fault, ErrMissing) })
	}

	// A copy may lack acknowledged records if the replay of the write-ahead log may have skipped some of its own, or if
	// an earlier start has listed it.
	s.parts(func(p *part) {
		if p.hosted && (s.wal.doubtful || (s.wal.torn && p.compared()) || ledger.Short[p.replica()]) {
			p.shortened.Store(true)
		}
	})

	if err := s.fileOffsets(); err != nil { // from here on a new replica inherits nothing by its name
		return err
	}
	if err := s.fileReplicas(); err != nil {
		return err
	}
	if err := s.wal.begin(); err != nil {
		return err
	}

	s.evict(s.newlyRemoved())
	s.host(s.newlyHosted())
	_, err = s.createDue()
	s.report("replicas", err) // tried again by each Tick
	return nil
}

// settleReplicas is settle by topic id. It returns the partitions whose own directory it found.
func (s *Store) settleReplicas(ledger Replicas) (map[*part]bool, error) {
	names, err := s.c.FS.ReadDir(s.c.Dir)
	if err != nil {
		return nil, fmt.Errorf("store: %w", err)
	}

	found := map[*part]bool{}
	var others []string
	for _, name := range names {
		topic, n, kind := parseDir(name)
		holds := contentForeign
		if kind == dirLive {
			if holds, err = s.look(name); err != nil {
				return nil, err
			}
		}

		switch {
		case holds != contentForeign:
			err = s.settleReplica(TP{Topic: topic, Partition: n}, ledger, found)
		case kind == dirFuture: // an unfinished Seed
			err = vfs.RemoveAll(s.c.FS, path.Join(s.c.Dir, name))
		case name == FeaturesFile+".tmp" || name == ReplicasFile+".tmp":
			err = s.c.FS.Remove(path.Join(s.c.Dir, name))
		case !clusterName(name):
			others = append(others, name)
		}
		if err != nil {
			return nil, err
		}
	}
	return found, s.settle(others)
}

// settleReplica decides about the directory at the place of tp. It stays if the node answers for the partition, be it
// whole or not. That of a topic known to be deleted goes; one with records that nothing explains is set aside.
func (s *Store) settleReplica(tp TP, ledger Replicas, found map[*part]bool) error {
	dir := path.Join(s.c.Dir, tp.String())
	tp.ID, _ = ReadPartitionID(s.c.FS, dir) // zero if it cannot be read
	var own *part
	if t := s.cat.Load().ByName[tp.Topic]; t != nil && int(tp.Partition) < len(t.parts) {
		p := t.parts[tp.Partition]
		if t.ID == tp.ID {
			own = p
		}
		_, listed := ledger.Copies[p.replica()]
		if listed || (ledger.Copies == nil && (own != nil || (tp.ID == TopicID{} && s.cl.Hosts(p.tp)))) {
			found[p] = true
			return nil
		}
	}

	// The node does not answer for the directory. It is deleted only with evidence that its topic was.
	_, listed := ledger.Copies[Replica{tp.ID, tp.Partition}]
	rec := s.records[tp.Topic]
	gone := (listed || s.cl.Dropped != nil) && s.cat.Load().ByID[tp.ID] == nil
	deleting := rec.id == tp.ID && rec.State == stateDeleting
	if (gone && s.cl.dropped(tp)) || deleting {
		s.sched.purge = true
		return s.moveAside(tp, dir, dirDelete)
	}

	if removed, err := removeLaid(s.c.FS, dir); removed || err != nil {
		return err
	}
	if own != nil {
		found[own] = true
		return nil
	}
	return s.setStray(tp, dir)
}

// Shortened lists the partitions of a cluster node that may lack acknowledged records: a recovery has cut bytes off
// them, or skipped a part of the write-ahead log that may have been theirs. Restarts keep them until CaughtUp.
func (s *Store) Shortened() (out []TP) {
	if s.cl == nil {
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	var parts []*part
	s.parts(func(p *part) {
		if p.shortened.Load() {
			parts = append(parts, p)
		}
	})

	slices.SortFunc(parts, comparePlaces)
	for _, p := range parts {
		out = append(out, p.tp)
	}
	return out
}

// CaughtUp takes partitions off the list of Shortened. After an error the next start may list them again.
func (s *Store) CaughtUp(tps map[TP]bool) error {
	if !s.lockDisk() {
		return ErrClosed
	}
	defer s.unlockDisk()
	s.mu.Lock()
	s.parts(func(p *part) {
		if tps[p.tp] {
			p.shortened.Store(false)
		}
	})
	s.mu.Unlock()
	return s.fileReplicas()
}

// Deleting lists the topics in deletion, by name.
func (s *Store) Deleting() (out []TopicInfo) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, r := range s.records {
		if r.State == stateDeleting {
			set, _ := protect.Split(s.sets[name])
			out = append(out, TopicInfo{Name: name, ID: r.id, Partitions: r.Partitions, Internal: r.Internal,
				Deleting: true, Set: set, Imported: r.Imported})
		}
	}
	slices.SortFunc(out, func(a, b TopicInfo) int { return strings.Compare(a.Name, b.Name) })
	return out
}
