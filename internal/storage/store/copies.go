package store

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"syscall"

	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
)

// LostCopy is a replica that may lack what this node has acknowledged. Nothing takes its place before Discard or Seed,
// since the node must leave the in-sync set first (R6).
type LostCopy struct {
	TP      TP
	Missing bool // no directory is left; otherwise the copy may still be the best there is
}

// errMarked is the fault of a copy in which a repair found damage that only another replica can make good.
var errMarked = errors.New("sekali check --repair found damage in it")

// Lost lists the lost copies of a cluster node, by topic and number. One whose log failed to open for a passing reason
// leaves the list when Tick has opened it.
func (s *Store) Lost() (out []LostCopy) {
	var parts []*part
	s.mu.Lock()
	defer s.mu.Unlock()
	s.parts(func(p *part) {
		if errors.Is(p.fault, ErrLost) {
			parts = append(parts, p)
		}
	})

	slices.SortFunc(parts, comparePlaces)
	for _, p := range parts {
		out = append(out, LostCopy{TP: p.tp, Missing: errors.Is(p.fault, ErrMissing)})
	}
	return out
}

// openCopy is openLog on a cluster node. Its errors wrap ErrLost, except those for a lack of space, descriptors or
// memory, which say nothing about the copy.
func (s *Store) openCopy(p *part, clean bool) (l *plog.Log, report plog.Report, err error) {
	if err = s.checkCopy(p); err == nil {
		s.mu.Lock()
		c := s.configOf(p.tp.Topic)
		s.mu.Unlock()
		l, report, err = s.openWith(p, c, clean)
	}

	if err == nil {
		p.owners.Add(1)
		if report.LostBelow > 0 && s.cl.ProducersLost != nil {
			s.cl.ProducersLost(report.LostBelow)
		}
	}
	if report.Cut.Batches > 0 || (report.Cut.Bytes > 0 && p.compared()) {
		p.shortened.Store(true)
	}

	if err == nil || vfs.IsNoSpace(err) || errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) ||
		errors.Is(err, syscall.ENOMEM) {
		return l, report, err
	}
	return nil, report, fmt.Errorf("%w: %w", ErrLost, err)
}

// checkCopy returns why a replica's directory must not be opened: it is missing or has no segment, a repair has marked
// it, or it does not bear the partition's topic id.
func (s *Store) checkCopy(p *part) error {
	names, err := s.c.FS.ReadDir(p.dir)
	if vfs.IgnoreMissing(err) != nil {
		return err
	}
	if len(names) == 0 {
		return fmt.Errorf("%w: %s", ErrMissing, p.dir)
	}
	if p.marked {
		return fmt.Errorf("%s: %w", p.dir, errMarked)
	}

	id, err := ReadPartitionID(s.c.FS, p.dir)
	if err == nil && id != p.tp.ID {
		err = fmt.Errorf("%w: %s bears the topic id %s, not %s", ErrIdentity, p.dir, id, p.tp.ID)
	}
	if err == nil && !slices.ContainsFunc(names, func(name string) bool { return path.Ext(name) == ".log" }) {
		err = fmt.Errorf("%w: %s holds no segment", ErrMissing, p.dir) // it would open as an empty log
	}
	return err
}

// noteRole keeps the next log of a partition from leading an epoch that l, which is down, has known (R4).
func (p *part) noteRole(l *plog.Log) { p.leadFrom = max(p.leadFrom, l.Role().Epoch+1) }

// noteCommitted raises the durable mark of a replica to its high watermark, which it never passes (R9); under
// Store.marks.
func (p *part) noteCommitted() {
	if l := p.log.Load(); l != nil {
		raise(&p.durable, l.Offsets().High)
	}
}

// copyOf finds a partition that this node has, or should have, a copy of.
func (s *Store) copyOf(tp TP) (*part, error) {
	if s.cl == nil {
		return nil, errSingleNode
	}
	t, err := s.topic(tp)
	if err != nil {
		return nil, err
	}
	if tp.Partition < 0 || int(tp.Partition) >= len(t.parts) {
		return nil, ErrUnknownPartition
	}

	p := t.parts[tp.Partition]
	if p.away.Load() {
		if _, err = t.Partition(tp.Partition); err == nil {
			err = ErrUnknownTopicID // deleted meanwhile
		}
		return nil, err
	}
	return p, nil
}

// Keep opens a lost copy as it is, and takes the mark of a repair off it: for the last member of an in-sync set, which
// never gives up its copy. After an error the copy is still lost.
func (s *Store) Keep(tp TP) error {
	p, err := s.copyOf(tp)
	if err != nil {
		return err
	}

	if !s.lockDisk() {
		return ErrClosed
	}
	err = s.unmark([]*part{p})
	s.unlockDisk()
	if err != nil {
		return err
	}

	// With best set, a log that has lost its producer snapshot opens all the same, instead of waiting for a seed.
	p.best.Store(true)
	defer p.best.Store(false)
	return s.reopen(p)
}

// unmark takes the marks of a repair off copies, durably; under member.disk.
func (s *Store) unmark(parts []*part) error {
	marked := slices.DeleteFunc(slices.Clone(parts), func(p *part) bool { return !p.marked })
	if len(marked) == 0 {
		return nil
	}

	for _, p := range marked {
		p.marked = false
	}

	// The ledger is written from the parts, so the marks go first, and come back if the write fails.
	err := s.needed(s.fileReplicas)
	for _, p := range marked {
		p.marked = err != nil
	}
	return err
}

// Discard replaces copies, lost or not, by empty logs, in one flush. The node must be outside their in-sync sets (R6).
// Partitions that are deleted or have no copy here are skipped. Those that fail are in Lost.
func (s *Store) Discard(tps ...TP) error {
	if s.cl == nil {
		return errSingleNode
	}
	if !s.lockDisk() {
		return ErrClosed
	}

	var parts []*part
	for _, tp := range tps {
		if p, err := s.copyOf(tp); err == nil {
			parts = append(parts, p)
		}
	}
	slices.SortFunc(parts, comparePlaces)
	parts = slices.Compact(parts)

	var err error
	if len(parts) > 0 {
		faults := make([]error, len(parts))
		if err = s.vacate(parts, Marks{}); err == nil {
			s.createEmpty(parts, faults)
		}
		err = s.reveal(parts, faults, err)
	}

	s.unlockDisk()
	s.announce(parts)
	return err
}

// vacate removes copies and files the marks of those that will take their places. A crash from here on leaves entries
// without directories, which are lost copies; under member.disk.
func (s *Store) vacate(parts []*part, next Marks) error {
	s.mu.Lock()
	for _, p := range parts {
		p.fault = ErrPending
	}
	s.refresh(parts)
	s.mu.Unlock()

	// A coordinator's snapshot describes the old copy, so it goes with it.
	for _, p := range parts {
		if name := journalSnapshot(p.tp); name != "" {
			if err := vfs.IgnoreMissing(s.c.FS.Remove(path.Join(s.c.Dir, name))); err != nil {
				return fmt.Errorf("store: %w", err)
			}
		}
	}
	if err := s.retire(parts); err != nil {
		return err
	}

	s.setMarks(parts, next)
	if err := s.makingRoom(len(parts), s.fileOffsets); err != nil {
		return err
	}
	return s.unmark(parts)
}

// journalSnapshot is the file in which a coordinator keeps what it has read from a partition; "" if there is none.
func journalSnapshot(tp TP) string {
	switch tp.Topic {
	case "__consumer_offsets":
		return "sekali.group-" + strconv.Itoa(int(tp.Partition))
	case "__transaction_state":
		return "sekali.coord-" + strconv.Itoa(int(tp.Partition))
	}
	return ""
}

// setMarks replaces what the offset files are to say about partitions that have no log.
func (s *Store) setMarks(parts []*part, m Marks) {
	s.marks.Lock()
	defer s.marks.Unlock()
	for _, p := range parts {
		p.start.Store(m.Start)
		p.recovery.Store(m.Recovery)
		p.cleaned.Store(m.FirstDirty)
		p.durable.Store(m.End)
		p.seen = m.End
		p.undecided.flushed.Store(0)
		p.owners.Add(1)
	}
}

// reveal ends vacate: it shows the new logs, and the others as lost. failed, unless nil, is the fault of all. It
// returns the first fault; under member.disk.
func (s *Store) reveal(parts []*part, faults []error, failed error) (first error) {
	for i, p := range parts {
		if failed != nil {
			faults[i] = failed
		}
		if l := p.log.Load(); l != nil && faults[i] != nil {
			s.sync.keepOut(p)
			p.log.Store(nil)
			s.report("closing a partition", l.Close())
			p.noteRole(l)
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for i, p := range parts {
		p.fault = faults[i]
		if p.fault != nil && !errors.Is(p.fault, ErrLost) {
			p.fault = fmt.Errorf("%w: %w", ErrLost, p.fault)
		}
		if first == nil && p.fault != nil {
			first = &OfflineError{TP: p.tp, Err: p.fault}
		}
	}
	s.refresh(parts)
	return first
}
