package export

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path"
	"slices"
	"strings"

	"sekali/batch"
	"sekali/coord"
	"sekali/internal/access/quota"
	"sekali/internal/blob"
	"sekali/internal/group"
	"sekali/internal/share"
	"sekali/internal/storage/offsetlist"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/tier/stored"
	"sekali/internal/vfs"
	"sekali/meta"
	"sekali/segment"
)

// source is the stopped data directory.
type source struct {
	fs            vfs.FS
	dir           string
	state         *meta.State
	topics        []store.TopicInfo
	servers       map[string]map[string]string // run-time settings by node
	recorded      map[string]string            // see recordedDefaults
	groups        map[string]map[string]string // settings by group
	node          int32
	starts, marks store.Offsets
	dirty         store.Offsets // where compaction goes on
	quotas        *quota.Table
	gaps          bool                    // Kafka's compaction has left holes between segments
	committed     map[string]group.Logged // committed offsets and baselines that hold, by the key of their record
	queues        []*share.Stored
	buf           []byte
	read          func(int64)

	tiers  map[store.Place]stored.Partition
	bucket blob.Store
}

// openSource reads what a data directory says besides records. It must have been stopped in order: then its logs end
// where they should, and every transaction that is decided has its markers, but for those that openSource finds.
func openSource(o *Options) (*source, error) {
	s := &source{fs: o.FS, dir: o.From, buf: make([]byte, 1<<20), read: o.Read}
	if err := store.RejectClusterNode(s.fs, s.dir, "the logs of one node are no consistent copy of the cluster's data, "+
		"so it cannot be exported; copy the topics from the running cluster with a client"); err != nil {
		return nil, fmt.Errorf("export: %w", err)
	}
	for name, want := range map[string]string{
		store.FormatFile: "is no data directory of this program",
		store.CleanFile:  "was not stopped in order: start the daemon on it, wait until it is ready, and stop it",
	} {
		there, err := vfs.Exists(s.fs, path.Join(s.dir, name))
		if err != nil {
			return nil, fmt.Errorf("export: %w", err)
		}
		if !there {
			return nil, fmt.Errorf("export: %s %s", s.dir, want)
		}
	}
	state, _, err := meta.Read(s.dir, s.fs)
	if err == nil {
		s.topics, s.servers, err = store.ReadCatalog(state)
		s.state = state
		s.node = nodeOf(s.fs, s.dir)
		s.gaps, s.recorded = store.Adopted(state), recordedDefaults(state)
	}
	if err == nil {
		s.groups, err = store.ReadGroupSettings(state)
	}
	if err == nil {
		err = s.openTiers(o, state)
	}
	if err == nil {
		s.quotas, err = quota.Read(state)
	}
	if err == nil {
		s.starts, err = store.ReadOffsets(s.fs, s.dir, store.StartFile)
	}
	if err == nil {
		s.marks, err = store.ReadOffsets(s.fs, s.dir, store.MarkFile)
	}
	if err == nil {
		s.dirty, err = store.ReadOffsets(s.fs, s.dir, store.CleanerFile)
	}
	if err != nil {
		return nil, fmt.Errorf("export: %w", err)
	}
	s.topics = slices.DeleteFunc(s.topics, func(t store.TopicInfo) bool { return t.Deleting })
	if err := s.settled(); err != nil {
		return nil, fmt.Errorf("export: %w", err)
	}
	if s.committed, err = s.offsets(); err != nil {
		return nil, fmt.Errorf("export: committed offsets: %w", err)
	}
	if s.queues, err = s.readQueues(); err != nil {
		return nil, fmt.Errorf("export: queues: %w", err)
	}
	s.spellOutDefaults()
	return s, nil
}

// segFile is one log file.
type segFile struct{ base, size int64 }

// segments are the files of a partition from its log start on, ascending. There is always one.
func (s *source) segments(p planned) ([]segFile, error) {
	dir := path.Join(s.dir, p.name())
	names, err := s.fs.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var all []segFile
	for _, name := range names { // sorted
		base, suffix, ok := segment.ParseName(name)
		if ok && strings.HasSuffix(suffix, segment.SwapSuffix) {
			return nil, fmt.Errorf("%s is left of interrupted work: start the daemon and stop it", path.Join(dir, name))
		}
		if !ok || suffix != segment.LogSuffix {
			continue
		}
		st, err := s.fs.Stat(path.Join(dir, name))
		if err != nil {
			return nil, err
		}
		if base <= s.start(p) {
			all = all[:0]
		}
		all = append(all, segFile{base, st.Size})
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s has no log", dir)
	}
	return all, nil
}

// has tells whether a partition exists.
func (s *source) has(topic string, n int32) bool {
	return slices.ContainsFunc(s.topics, func(t store.TopicInfo) bool { return t.Name == topic && n < t.Partitions })
}

func (s *source) start(p planned) int64 { return s.starts[store.Place{Topic: p.topic, Partition: p.n}] }

// each calls fn for every batch of a partition, from the first one of the segment that has the log start on. The batch
// is fn's to change and lasts until it returns. Whatever is no whole batch is an error, and so is a log that does not
// begin, go on or end where it must: nothing may lack in a directory that was stopped in order.
func (s *source) each(p planned, fn func(batch.View) error) error {
	segs, err := s.segments(p)
	if err != nil {
		return err
	}
	holes, err := s.holes(p, segs)
	if err != nil {
		return fmt.Errorf("%w: see sekali check %s", err, s.dir)
	}
	end := min(s.start(p), segs[0].base)
	for i, f := range segs {
		if f.base < end || f.base > end && (i == 0 || !s.gaps) {
			return fmt.Errorf("%s does not go on at offset %d: see sekali check %s", segment.Name(f.base, segment.LogSuffix),
				end, s.dir)
		}
		end = f.base
		list, err := s.list(p, segs, i)
		if err != nil {
			return fmt.Errorf("%w: see sekali check %s", err, s.dir)
		}
		var pos int64
		err = s.file(path.Join(s.dir, p.name(), segment.Name(f.base, segment.LogSuffix)), f.size, func(v batch.View) error {
			if base, moved := list.Moved(pos, v); moved {
				v.Stamp(base, v.LeaderEpoch())
			}
			pos += int64(len(v))
			if base := v.BaseOffset(); base < end || base > max(end, holes) {
				return fmt.Errorf("offset %d stands where %d should: see sekali check %s", base, end, s.dir)
			}
			end = v.LastOffset() + 1
			return fn(v)
		})
		if err != nil {
			return err
		}
	}
	if mark, ok := s.marks[store.Place{Topic: p.topic, Partition: p.n}]; ok && end != mark {
		return fmt.Errorf("the log ends at offset %d, it was closed at %d: see sekali check %s", end, mark, s.dir)
	}
	return nil
}

// list returns the offsets with which compaction has left a segment, or nil.
func (s *source) list(p planned, segs []segFile, i int) (*offsetlist.List, error) {
	if i+1 == len(segs) {
		return nil, nil
	}
	id := offsetlist.ID{Base: segs[i].base, End: segs[i+1].base, Size: segs[i].size}
	list, err := offsetlist.Read(s.fs, path.Join(s.dir, p.name()), id)
	if errors.Is(err, offsetlist.ErrDamaged) {
		return nil, nil // as for the node, which lists the segment anew
	}
	return list, err
}

// holes is the base offset up to which compaction may have left holes in a partition. A segment that is smaller than
// compaction left it is an error.
func (s *source) holes(p planned, segs []segFile) (below int64, err error) {
	dirty := s.dirty[store.Place{Topic: p.topic, Partition: p.n}]
	b, err := vfs.ReadFile(s.fs, path.Join(s.dir, p.name(), plog.HolesFile))
	var h plog.Holes
	if err == nil {
		h, err = plog.DecodeHoles(b)
	}
	absent := errors.Is(err, os.ErrNotExist)
	if err != nil && !absent {
		return 0, err
	}
	if absent && (s.gaps || dirty > 0) || h.Outdated(dirty) {
		return math.MaxInt64, nil
	}
	sizes := map[int64]int64{}
	for _, f := range segs {
		sizes[f.base] = f.size
	}
	for _, left := range h.Sizes {
		if left.End > s.start(p) && sizes[left.Base] < left.Bytes {
			return 0, fmt.Errorf("%s: %w", segment.Name(left.Base, segment.LogSuffix), plog.ErrShrunk)
		}
	}
	return h.Below, nil
}

// file reads one log file.
func (s *source) file(name string, size int64, fn func(batch.View) error) error {
	f, err := s.fs.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	for pos := int64(0); pos < size; {
		b := s.buf[:min(int64(len(s.buf)), size-pos)]
		if _, err := f.ReadAt(b, pos); err != nil {
			return err
		}
		used := int64(0)
		for rest := b; len(rest) > 0; {
			v, next, err := batch.Next(rest)
			if errors.Is(err, batch.ErrShort) {
				break
			}
			if err == nil {
				_, err = v.Validate(batch.Limits{})
			}
			if err == nil {
				err = fn(v)
			}
			if err != nil {
				return fmt.Errorf("%s, position %d: %w", name, pos+used, err)
			}
			used, rest = used+int64(len(v)), next
		}
		if used == 0 {
			if int64(len(b)) == size-pos {
				return fmt.Errorf("%s, position %d: %w", name, pos, batch.ErrShort)
			}
			s.buf = make([]byte, 2*len(s.buf))
		}
		pos += used
		if s.read != nil {
			s.read(used)
		}
	}
	return nil
}

// journal calls fn for every record of an internal topic, in the order of its partitions.
func (s *source) journal(topic string, fn func(p planned, v batch.View) error) error {
	for _, t := range s.topics {
		if t.Name != topic {
			continue
		}
		read := s.read
		s.read = nil
		defer func() { s.read = read }()
		for n := range t.Partitions {
			p := planned{topic: topic, n: n}
			if err := s.each(p, func(v batch.View) error { return fn(p, v) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// settled refuses a directory with transactions that are decided and whose markers may lack in some partition: only the
// daemon can end them. The same holds for prepared ones.
func (s *source) settled() error {
	undecided := map[string]coord.State{}
	err := s.journal("__transaction_state", func(p planned, v batch.View) error {
		return v.Records(func(r batch.Record) error {
			if v.BaseOffset()+int64(r.OffsetDelta) < s.start(p) || v.Attrs().Control() {
				return nil
			}
			l, err := coord.DecodeRecord(coord.Record{Key: r.Key, Value: r.Value})
			if errors.Is(err, coord.ErrKey) {
				return nil
			}
			if err == nil && (l.State == coord.PrepareCommit || l.State == coord.PrepareAbort || !l.Prepared.Token.IsZero()) {
				undecided[l.TxnID] = l.State
			} else {
				delete(undecided, l.TxnID)
			}
			return err
		})
	})
	for id, state := range undecided {
		if state == coord.Ongoing {
			return errors.Join(err, fmt.Errorf("the transaction of %q is prepared, and the copy would abort it whatever its "+
				"database has decided: start the daemon, let its program complete it (sekali txn list --prepared), and stop "+
				"the daemon", id))
		}
		return errors.Join(err, fmt.Errorf("the last transaction of %q is in %s, not all of its markers are written: start "+
			"the daemon until sekali txn describe shows it complete, and stop it", id, state))
	}
	return err
}

// staged is a record of an open transaction.
type staged struct {
	at int64
	l  group.Logged
}

// offsets are the committed offsets and the baselines that hold. Of two records of a key the later one in the log does,
// whenever its transaction is decided.
func (s *source) offsets() (map[string]group.Logged, error) {
	live, open, last := map[string]group.Logged{}, map[int64]map[string]staged{}, map[string]int64{}
	take := func(key string, r staged) {
		if r.at < last[key] {
			return
		}
		last[key], live[key] = r.at, r.l
		if r.l.Value == nil {
			delete(live, key)
		}
	}
	err := s.journal(offsetsTopic, func(p planned, v batch.View) error {
		pid, _ := v.Producer()
		if v.Attrs().Control() {
			m, err := batch.ParseMarker(v)
			for key, r := range open[pid] {
				if m.Commit {
					take(key, r)
				}
			}
			delete(open, pid)
			if errors.Is(err, batch.ErrNoMarker) {
				return nil
			}
			return err
		}
		return v.Records(func(r batch.Record) error {
			at := v.BaseOffset() + int64(r.OffsetDelta)
			l, err := group.DecodeRecord(group.Record{Key: r.Key, Value: r.Value})
			if err != nil || l.Type > 1 && l.Type != group.KeyBaseline || at < s.start(p) {
				return err
			}
			key := fmt.Sprintf("%d %q %s %d %t", p.n, l.Group, l.Topic, l.Partition, l.Type == group.KeyBaseline)
			if !v.Attrs().Transactional() {
				take(key, staged{at, l})
				return nil
			}
			if open[pid] == nil {
				open[pid] = map[string]staged{}
			}
			open[pid][key] = staged{at, l}
			return nil
		})
	})
	return live, err
}
