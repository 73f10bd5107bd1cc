package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"sekali/internal/base/shell"
	"sekali/internal/clock"
	"sekali/internal/protect"
	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
	"sekali/meta"
)

// Open opens the data directory. The caller holds its lock (Lock), has opened the metadata store in it and raised
// the start epoch (RaiseEpoch); it closes both after Close. Everything that is shown when Open returns is durable:
// what the logs hold above their durable marks was flushed first (I7). A partition that cannot be opened is
// offline, with the reason in the catalog, and does not keep the others from serving.
func Open(c Config) (*Store, error) {
	if c.Topic.base == nil {
		c.Topic = builtin
	}
	c.Clean, c.Scrub = c.Clean.WithDefaults(), c.Scrub.WithDefaults()
	s := &Store{
		c: c, cl: newMember(c.Cluster), stop: make(chan struct{}), moved: make(chan struct{}), defaults: c.Topic,
		recoveryFile: newOffsetFile(c.FS, c.Dir, RecoveryFile),
		startFile:    newOffsetFile(c.FS, c.Dir, StartFile),
		cleanerFile:  newOffsetFile(c.FS, c.Dir, CleanerFile),
		records:      map[string]record{}, sets: map[string]map[string]string{},
		servers: map[string]map[string]string{}, prepared: map[TopicID][]*part{},
		leaving: map[TopicID]*leaving{}, groups: groupSets{byID: map[string]map[string]string{}},
	}
	s.retuned, s.tiers.s = make(chan struct{}, 1), s
	s.tuning.Store(&tuning{c.Clean, c.ProducerExpire})
	s.cat.Store(&Catalog{ByName: map[string]*Topic{}, ByID: map[TopicID]*Topic{}})
	s.openTimekeeper()
	s.watchSpace()
	s.ids.init(s)
	s.load.Spares = newSpares(s)
	s.wal.init(s)
	s.sync = newSyncer(s)
	s.sync.start(&s.helpers)
	rev, err := s.recover()
	if err != nil {
		s.abandon()
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.stopWatch = cancel
	s.reserve.mu.Lock()
	s.report(ReserveFile, s.hold())
	s.reserve.mu.Unlock()
	if s.cl != nil {
		s.loops.Go(func() { s.follow(ctx) })
		s.loops.Go(s.keepReplicas)
	} else {
		s.loops.Go(func() { s.watch(ctx, rev) })
	}
	s.loops.Go(func() { s.sync.run(s.stop) })
	if !clock.Simulated(c.Clock) {
		s.loops.Go(func() { s.wal.run(s.stop) })
	}
	s.wal.behind.start(s)
	s.beginSchedule()
	return s, nil
}

// abandon lets go of what a failed Open holds.
func (s *Store) abandon() {
	s.parts(func(p *part) {
		if l := p.log.Load(); l != nil {
			s.report("closing a partition", l.Close())
		}
	})
	if r := s.wal.ring.Load(); r != nil {
		s.report("closing the write-ahead log", r.Close())
	}
	close(s.sync.work)
	s.helpers.Wait()
}

func (s *Store) recover() (meta.Rev, error) {
	if s.cl != nil {
		return 0, s.join()
	}
	began := s.c.Clock.Mono()
	version, err := readFormat(s.c.FS, s.c.Dir)
	if err != nil {
		return 0, err
	}
	s.adopting = version == 0
	if err := s.identify(); err != nil {
		return 0, err
	}
	if err := s.takeCleanFile(); err != nil {
		return 0, err
	}
	if err := s.wal.recover(); err != nil {
		return 0, err
	}
	names, err := s.c.FS.ReadDir(s.c.Dir)
	if err != nil {
		return 0, fmt.Errorf("store: %w", err)
	}
	if s.adopting {
		if err := s.adopt(names); err != nil {
			return 0, err
		}
	}
	rev, err := s.loadCatalog()
	if err != nil {
		return 0, err
	}
	if err := s.settle(names); err != nil {
		return 0, err
	}
	if err := s.mayOpen(); err != nil {
		return 0, err
	}
	s.loadOffsets()
	opened := s.openAll()
	_ = s.sync.flush(opened, false) // a log whose flush failed is offline and says so
	s.showAll()
	s.tellLoss()
	s.warnHeld()
	s.warnOfCopies()
	if err := s.fileOffsets(); err != nil {
		return 0, err
	}
	if s.adopting {
		if err := s.becomeOurs(opened); err != nil {
			return 0, err
		}
		s.adopting = false // what is opened from here on is ours: a file that lacks is one that was lost
	}
	if err := s.wal.begin(); err != nil {
		return 0, err
	}
	s.recovery.Clean, s.recovery.Took = s.clean, s.c.Clock.Mono()-began
	return rev, nil
}

// takeCleanFile notes whether the last stop was clean and removes the file, durably, before anything is loaded: a
// crash from here on is no clean stop.
func (s *Store) takeCleanFile() error {
	name := path.Join(s.c.Dir, CleanFile)
	there, err := vfs.Exists(s.c.FS, name)
	if err == nil && there {
		err = s.c.FS.Remove(name)
	}
	if err == nil {
		err = s.c.FS.SyncDir(s.c.Dir)
	}
	if err != nil {
		return fmt.Errorf("store: %s: %w", name, err)
	}
	s.clean = there
	return nil
}

// loadCatalog takes topics and settings from the metadata; no log is open yet. Metadata that passed its checksums and
// still makes no sense refuses the start.
func (s *Store) loadCatalog() (meta.Rev, error) {
	state, rev, err := s.c.Meta.Snapshot(context.Background())
	if err != nil {
		return 0, fmt.Errorf("store: metadata: %w", err)
	}
	topics, servers, err := ReadCatalog(state)
	if err == nil {
		err = errors.Join(s.readRenewed(state), s.loadGroups(state))
	}
	if err != nil {
		return 0, err
	}
	for i, t := range topics {
		topics[i].Set = s.vetSet(t.Name, t.Set)
	}
	s.gaps = Adopted(state)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.servers, s.applied = servers, rev
	s.defaults, s.past = s.storedDefaults(), newPastDefaults(state)
	s.past.add(s.defaults)
	for _, t := range topics {
		r := record{id: t.ID, Partitions: t.Partitions, State: stateActive, Internal: t.Internal, Imported: t.Imported}
		r.IDs, r.Mirrored = t.HadIDs, t.Mirrored
		if t.Deleting {
			r.State = stateDeleting
		}
		s.sets[t.Name] = protect.Join(t.Set, t.Floors)
		if !t.Deleting {
			s.prepared[t.ID] = s.deadParts(t.Name, r)
		}
		s.applyTopic(t.Name, &r)
	}
	s.tiers.apply(state.Since(&meta.State{}))
	return rev, nil
}

// loadOffsets reads the offset files into the partitions. A damaged or lost file costs a longer scan, never a start:
// without recovery points everything is scanned, without log starts the first segment begins the log, without first
// dirty offsets any log may have been compacted, under an earlier policy too, and without durable marks the recovery
// points, which were flushed too, stand in for them. So they do in a directory that Kafka wrote, whose high watermarks
// say nothing about this disk.
func (s *Store) loadOffsets() {
	read := func(name string) Offsets {
		o, err := ReadOffsets(s.c.FS, s.c.Dir, name)
		if err == nil && !s.adopting {
			o, err = s.lost(name, o)
		}
		if err != nil {
			s.c.notice(Notice{Kind: NoticeCheckpoint, Path: path.Join(s.c.Dir, name), Err: err})
		}
		s.dropNamesakes(o)
		return o // nil after an error
	}
	recovery, start, cleaned := read(RecoveryFile), read(StartFile), read(CleanerFile)
	marks := Offsets{}
	if !s.adopting {
		marks = read(MarkFile)
	}
	s.parts(func(p *part) {
		at := p.place()
		p.recovery.Store(recovery[at])
		from, filed := start[at]
		if !filed && (start == nil && s.guessesStart(p) || s.adopting) {
			from = s.firstBase(p.dir) // Kafka files a log start only where it lies above the first segment
		}
		if s.adopting && s.records[at.Topic].Imported {
			from = max(from, s.firstBase(p.dir)) // with tiered storage, Kafka's log starts below its local segments
		}
		p.start.Store(from)
		p.cleaned.Store(cleaned[at])
		if cleaned == nil {
			p.cleaned.Store(1) // there may be holes, and all is dirty
		}
		p.seen = max(marks[at], recovery[at])
		p.filed = p.seen
		p.durable.Store(p.seen)
	})
}

// lost is an error for an offset file that is not there. Every start writes all of them before the directory is ours.
// First dirty offsets that were emptied are lost too: they would say that no log has holes.
func (s *Store) lost(name string, o Offsets) (Offsets, error) {
	if name == CleanerFile {
		if st, err := s.c.FS.Stat(path.Join(s.c.Dir, name)); err == nil && st.Size == 0 {
			return nil, errors.New("it is empty")
		}
	}
	if there, err := vfs.Exists(s.c.FS, path.Join(s.c.Dir, name)); err != nil || there {
		return o, err
	}
	return nil, errNotExist
}

// firstBase is the base offset of the first segment in a directory, -1 if there is none that can be seen.
func (s *Store) firstBase(dir string) int64 {
	names, err := s.c.FS.ReadDir(dir)
	if err != nil {
		return -1
	}
	for _, name := range names { // sorted, and the digits have one length
		if base, ok := strings.CutSuffix(name, ".log"); ok && ourFile(name) {
			if n, err := strconv.ParseInt(base, 10, 64); err == nil {
				return n
			}
		}
	}
	return -1
}

// openAll opens every partition, a few at a time, and returns those that are open.
func (s *Store) openAll() (opened []*part) {
	s.aborts = mayHideAborts(s)
	var all []*part
	s.parts(func(p *part) { all = append(all, p) })
	slices.SortFunc(all, comparePlaces)
	reports := make([]plog.Report, len(all))
	inParallel(len(all), s.c.threads(), func(i int) bool {
		l, report, err := s.openLog(all[i], s.clean)
		if err == nil {
			all[i].log.Store(l)
		}
		all[i].fault, reports[i] = err, report
		return true
	})
	for i, p := range all {
		s.recovery.ScannedBytes += reports[i].Scanned
		s.recovery.Batches += int64(reports[i].Batches)
		s.recovery.CutBytes += reports[i].Cut.Bytes
		s.recovery.CutBatches += reports[i].Cut.Batches
		if p.log.Load() == nil {
			s.recovery.Offline++
			continue
		}
		opened = append(opened, p)
	}
	s.recovery.Logs = len(opened)
	return opened
}

// showAll puts the logs there are, and the reasons for those there are not, into the catalog.
func (s *Store) showAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []*Topic
	for _, t := range s.cat.Load().ByID {
		all = append(all, s.makeTopic(t.Name, s.records[t.Name], t.parts))
	}
	s.swap(all...)
}

// openLog opens the log of a partition whose directory must be there and bear the topic's id.
func (s *Store) openLog(p *part, clean bool) (*plog.Log, plog.Report, error) {
	if s.cl != nil {
		return s.openCopy(p, clean)
	}
	there, err := vfs.Exists(s.c.FS, p.dir)
	if err == nil && !there {
		err = fmt.Errorf("%w: %s: put it back from a copy, or accept the loss; run: sekali check --repair %s", ErrMissing,
			p.dir, shell.Word(s.c.Dir))
	}
	if err != nil {
		return nil, plog.Report{}, err
	}
	id, err := ReadPartitionID(s.c.FS, p.dir)
	if err == nil && id != p.tp.ID {
		err = fmt.Errorf("it is %s", id)
	}
	if err != nil {
		return nil, plog.Report{}, fmt.Errorf("%w: %s does not bear the topic id %s: %w; move these files away, keep "+
			"them and restore from a copy, or, if these are the topic's, run: sekali check --repair %s", ErrIdentity,
			path.Join(p.dir, TopicIDFile), p.tp.ID, err, shell.Word(s.c.Dir))
	}
	s.mu.Lock()
	c := s.configOf(p.tp.Topic)
	s.mu.Unlock()
	return s.tiers.open(p, c, clean)
}

func (s *Store) openWith(p *part, c TopicConfig, clean bool) (*plog.Log, plog.Report, error) {
	o := plog.Options{
		Dir: p.dir, TopicID: p.tp.ID, Epoch: p.epoch, Config: c.forLog(p.tp), Written: s.c.Written, Ahead: !s.c.NoZeros,
		FS: s.c.FS, Clock: s.c.Clock, Shared: s.c.Shared, Load: &s.load,
		Dirty:    func() { s.sync.mark(p) },
		Lazy:     func() { s.sync.later(p) },
		Hurry:    func() { s.sync.mark(p); s.sync.kick() },
		Recovery: p.recovery.Load(), LogStart: p.start.Load(), Mark: p.durable.Load(), FirstDirty: p.cleaned.Load(),
		Clean: clean, Adopt: s.adopting, Gaps: s.gaps, Persist: p.persist, Tier: p.tierMark,
		Transactions: s.aborts,
	}
	o.Partition, o.Calm, o.IDGroup = p.tp.Partition, s.calm, func() *plog.IDGroup { return s.ids.join(p.tp.ID) }
	o.Pids.ProducersMax, o.Pids.ExpireAfter = s.c.ProducersMax, s.tuning.Load().producerExpire
	if o.Needed = IsInternalName(p.tp.Topic); s.cl != nil {
		o.Replicated, o.LeadFrom, o.KeepTail = true, p.leadFrom, p.keepsTail()
		o.Replaceable = !p.best.Load()
	}
	o.NextProducerID, o.IDNode = s.nextPID, &s.ids.node
	o.Freshness = s.time.Freshness()
	o.ProducerExpire = func() time.Duration { return s.tuning.Load().producerExpire }
	if s.c.Hold != nil {
		o.Hold = func(expired []int64) int64 { return s.c.Hold(p.tp.ID, p.tp.Partition, expired) }
	}
	if s.c.Events != nil {
		o.Events = s.c.Events(p.tp)
	}
	l, report, err := s.tiers.openWithCopy(p, o)
	if err != nil {
		return nil, report, fmt.Errorf("store: partition %s: %w", p.tp, err)
	}
	deleted := 0
	for _, name := range report.Removed {
		if ofDeleted(name, l.Offsets().Start) {
			deleted++
			continue
		}
		s.c.notice(Notice{Kind: NoticeRemoved, TP: p.tp, Path: path.Join(p.dir, name), Text: "unfinished or damaged"})
	}
	if deleted > 0 {
		s.c.notice(Notice{Kind: NoticeRemoved, TP: p.tp, Path: p.dir,
			Text: "files of records that had been deleted: " + strconv.Itoa(deleted)})
	}
	if p.start.Load() < 0 {
		p.start.Store(l.Offsets().Start)
	}
	return l, report, nil
}

// ofDeleted tells a file of records that retention or somebody had deleted before the log was opened: it bears the mark
// of that, Kafka's too, or an offset below the log's start.
func ofDeleted(name string, start int64) bool {
	base, _, _ := strings.Cut(name, ".")
	n, err := strconv.ParseInt(base, 10, 64)
	return strings.HasSuffix(name, ".deleted") || err == nil && n < start
}

// tellLoss compares what had been visible under durability=written with what is there. It is a lower bound: what
// became visible after the last second's note is not counted.
func (s *Store) tellLoss() {
	highs, err := ReadOffsets(s.c.FS, s.c.Dir, HighFile)
	if err != nil {
		s.c.notice(Notice{Kind: NoticeCheckpoint, Path: path.Join(s.c.Dir, HighFile), Err: err})
		return
	}
	s.parts(func(p *part) {
		l := p.log.Load()
		if l == nil {
			return
		}
		if lost := highs[p.place()] - l.Offsets().End; lost > 0 {
			s.c.notice(Notice{Kind: NoticeLoss, TP: p.tp, Path: p.dir, N: lost,
				Text: "records that had been visible were lost with the last power failure, at least"})
		}
	})
	switch {
	case s.c.Written:
		s.report(HighFile, s.fileHighs())
	case len(highs) > 0:
		s.report(HighFile, vfs.IgnoreMissing(s.c.FS.Remove(path.Join(s.c.Dir, HighFile))))
	}
}

// identify reads the directory's identity or gives it one. The metadata store keeps the cluster's id too: a lost
// meta.properties is written again, one of another cluster refuses the start.
func (s *Store) identify() error {
	id, err := ReadIdentity(s.c.FS, s.c.Dir)
	fresh := errors.Is(err, errNotExist)
	if err != nil && !fresh {
		return fmt.Errorf("%w (without the file it is written again)", err)
	}
	if fresh {
		id.NodeID = -1
	}
	old := id
	if id.ClusterID, err = s.clusterID(id.ClusterID); err != nil {
		return err
	}
	if id.NodeID < 0 {
		id.NodeID = max(s.c.NodeID, 1)
		if s.c.NodeID == 0 && s.c.NewNodeID != nil {
			id.NodeID = max(*s.c.NewNodeID, 0)
		}
	}
	if s.c.NodeID != 0 && s.c.NodeID != id.NodeID {
		return fmt.Errorf("%w: %s is of node %d, the settings say %d", ErrIdentity, s.c.Dir, id.NodeID, s.c.NodeID)
	}
	if id.DirectoryID = cmp.Or(id.DirectoryID, s.id.DirectoryID); id.DirectoryID == "" {
		dir, err := newID(s.c.Rand)
		if err != nil {
			return err
		}
		id.DirectoryID = dir.String()
	}
	s.id = id
	if id == old && !fresh {
		return nil
	}
	if err := vfs.WriteFileAtomic(s.c.FS, s.c.Dir, PropertiesFile, encodeProperties(id)); err != nil {
		return fmt.Errorf("store: %s: %w", PropertiesFile, err)
	}
	return nil
}

// clusterID agrees on the cluster's id between file and metadata; whichever is there first decides.
func (s *Store) clusterID(file string) (string, error) {
	if s.cl != nil {
		return s.id.ClusterID, nil // see meet
	}
	ctx := context.Background()
	state, _, err := s.c.Meta.Snapshot(ctx)
	if err != nil {
		return "", fmt.Errorf("store: metadata: %w", err)
	}
	it, ok := state.Get(clusterKey)
	stored := string(it.Value)
	switch {
	case ok && file != "" && stored != file:
		return "", fmt.Errorf("%w: %s is of cluster %s, the metadata of %s (without the file it is written again)",
			ErrIdentity, path.Join(s.c.Dir, PropertiesFile), file, stored)
	case ok:
		return stored, nil
	case file == "":
		id, err := newID(s.c.Rand)
		if err != nil {
			return "", err
		}
		file = id.String()
	}
	out, err := s.c.Meta.Txn(ctx, []meta.Cond{{Key: clusterKey}}, []meta.Op{{Key: clusterKey, Value: []byte(file)}})
	if err == nil && !out.Applied {
		err = errConflict
	}
	if err != nil {
		return "", fmt.Errorf("store: metadata: %w", err)
	}
	return file, nil
}
