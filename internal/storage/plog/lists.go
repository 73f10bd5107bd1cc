package plog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path"
	"strings"
	"sync"
	"sync/atomic"

	"sekali/batch"
	"sekali/internal/storage/offsetlist"
	"sekali/internal/vfs"
	"sekali/segment"
)

// listIdleTicks is how many ticks a list stays in memory without a reader.
const listIdleTicks = 60

// offsetLists keeps the offsetlist.List of each full segment that may have holes. A segment that another program has
// compacted has none until the scrub or compaction lists it as it is; till then its offsets need only rise.
type offsetLists struct {
	l      *Log
	loaded sync.Map   // *loadedList by *segment.Segment
	files  sync.Mutex // over writing and removing the files; taken after chore
	pruned *view      // whose lists alone are in the directory; under chore
}

type loadedList struct {
	id   offsetlist.ID
	list *offsetlist.List // nil: there is none
	idle atomic.Int32
}

// id names the list of a segment. ok is false for a segment that needs no list, may still change, or has left the log.
// A segment whose index a start has rebuilt is not sealed yet, and needs its list most.
func (o *offsetLists) id(s *segment.Segment) (id offsetlist.ID, ok bool) {
	base, v := s.ID().Base, o.l.view.Load()
	if base >= o.l.holes.Load() {
		return id, false
	}
	i := v.floor(base)
	if i < 0 || i+1 == len(v.segs) || v.segs[i] != s {
		return id, false
	}
	id = offsetlist.ID{Base: base, End: v.segs[i+1].ID().Base, Size: s.Size()}
	return id, id.End <= o.l.lim.high.Load()
}

// of returns the list of a segment, or nil. A damaged file is reported and removed, for the scrub to write it anew.
func (o *offsetLists) of(s *segment.Segment) (*offsetlist.List, error) {
	if s.ID().Base >= o.l.holes.Load() {
		return nil, nil
	}

	id, ok := o.id(s)
	if held, _ := o.loaded.Load(s); held != nil {
		if e, _ := held.(*loadedList); e.id == id || (!ok && s.Sealed() && e.id.Size == s.Size()) {
			e.idle.Store(0)
			return e.list, nil
		}
	}
	if !ok {
		return nil, nil
	}

	o.files.Lock()
	list, err := offsetlist.Read(o.l.o.FS, o.l.o.Dir, id)
	if err == nil || !scarce(err) {
		o.loaded.Store(s, &loadedList{id: id, list: list})
	}
	unusable := err != nil && !scarce(err)
	if unusable {
		err = errors.Join(err, o.remove(id.Name()))
	}
	o.files.Unlock()

	if unusable {
		o.l.fault("index", fmt.Errorf("%s: %w", path.Join(o.l.o.Dir, id.Name()), err))
		return nil, nil
	}
	return list, err
}

func (o *offsetLists) remove(name string) error {
	return vfs.IgnoreMissing(o.l.o.FS.Remove(path.Join(o.l.o.Dir, name)))
}

// store makes the list of a segment durable.
func (o *offsetLists) store(s *segment.Segment, list *offsetlist.List) error {
	o.files.Lock()
	defer o.files.Unlock()
	defer o.loaded.Delete(s)
	return vfs.WriteFileAtomic(o.l.o.FS, o.l.o.Dir, list.Name(), list.Encode())
}

func (o *offsetLists) stored(id offsetlist.ID) bool {
	there, _ := vfs.Exists(o.l.o.FS, path.Join(o.l.o.Dir, id.Name()))
	return there
}

// restore writes the listed base offset back into every batch of a pinned segment that is otherwise sound. The list has
// a checksum and names the batch's, so it is the one that is right. Other damage is left to the verification.
func (o *offsetLists) restore(s *segment.Segment) error {
	list, err := o.of(s)
	if list == nil {
		return err
	}

	moves, other, _ := list.Compare(s) // what cannot be read is other damage
	for _, m := range moves {
		if err := o.write(s, m); err != nil { // the log's other batches can still be served
			return &segment.DamageError{Path: o.l.pathOf(s), Pos: m.Pos, To: m.Pos + batch.HeaderLen, First: m.Base,
				Next: s.NextOffset(), Err: fmt.Errorf("restoring the base offset %d: %w", m.Base, err)}
		}
	}
	if other && len(s.Damage()) == 0 {
		o.relist(s, list.ID)
	}
	return nil
}

// relist replaces the list of a segment that a repair has changed. Where the disk is full, memory alone has it.
func (o *offsetLists) relist(s *segment.Segment, id offsetlist.ID) {
	list, err := offsetlist.Build(s, id)
	if err != nil || o.l.down.Load() != nil {
		return
	}
	if err := o.store(s, list); err != nil {
		o.l.fault("index", errors.Join(err, o.remove(id.Name())))
		o.loaded.Store(s, &loadedList{id: id, list: list})
	}
}

// write puts the listed base offset back into one batch, durably. It does nothing if the segment has left the log.
func (o *offsetLists) write(s *segment.Segment, m offsetlist.Move) error {
	f, err := o.l.o.FS.OpenFile(o.l.pathOf(s), os.O_RDWR, 0)
	// Only after the opening: compaction gives the name to another segment, and a new replica takes the whole directory.
	_, listed := o.id(s)
	listed = listed && o.l.down.Load() == nil
	if err != nil && listed {
		return err
	} else if err != nil {
		return nil
	}

	if listed {
		o.l.fault("checksum", fmt.Errorf("%s at %d: the base offset %d had turned into %d, and is restored; check the disk",
			o.l.pathOf(s), m.Pos, m.Base, m.Found))
		if _, err = f.WriteAt(binary.BigEndian.AppendUint64(nil, uint64(m.Base)), m.Pos); err == nil { //nolint:gosec // >= 0
			err = f.Datasync()
		}
	}
	return errors.Join(err, f.Close())
}

// next is nextVerified with the base offset that the segment's list has.
func (o *offsetLists) next(s *segment.Segment, r *segment.Reader) (batch.View, error) {
	list, err := o.of(s)
	if err != nil {
		return nil, err
	}

	pos := r.Pos
	v, err := nextVerified(s, r)
	if err != nil {
		return nil, err
	}

	if base, moved := list.Moved(pos, v); moved {
		err = o.write(s, offsetlist.Move{Pos: pos, Found: v.BaseOffset(), Base: base})
		v.Stamp(base, v.LeaderEpoch())
		r.Next = v.LastOffset() + 1
	}
	return v, err
}

// scrub lists a segment that has no list, or else restores its offsets if it was just verified or has damage. It
// returns the bytes that it has read beyond the verification.
func (o *offsetLists) scrub(s *segment.Segment, verified bool) (int64, error) {
	id, ok := o.id(s)
	if !ok || o.l.down.Load() != nil || !s.TryPin() {
		return 0, nil
	}
	defer s.Unpin()

	if damage := s.Damage(); len(damage) > 0 {
		if !o.stored(id) {
			return 0, nil
		}
		err := o.restore(s) // an offset that has left its hole shows as damage
		defer o.l.rep.enterRead().leaveRead()
		for _, e := range damage {
			err = errors.Join(err, s.Reverify(e))
		}
		return id.Size, err
	}

	if o.stored(id) {
		if !verified {
			return 0, nil
		}
		return 0, o.restore(s)
	}

	if o.l.o.Load.Refuses() {
		return 0, nil // a later call lists it, when the disk has room
	}
	list, err := offsetlist.Build(s, id)
	if err != nil {
		defer o.l.rep.enterRead().leaveRead()
		o.l.doubt(s) // the next call names the damage
		return id.Size, nil
	}

	o.l.chore.Lock() // the directory of a log that is down may be another's
	defer o.l.chore.Unlock()
	if o.l.down.Load() != nil {
		return id.Size, nil
	}
	if err := o.store(s, list); !vfs.IsNoSpace(err) {
		return id.Size, err
	}
	return id.Size, nil
}

// tick frees the memory of idle lists, and removes the files of segments that are gone; chore is held.
func (o *offsetLists) tick() {
	if o.l.holes.Load() == 0 {
		return
	}
	for s, held := range o.loaded.Range {
		if e, _ := held.(*loadedList); e.idle.Add(1) > listIdleTicks {
			o.loaded.Delete(s)
		}
	}
	o.prune()
}

// prune leaves what it cannot remove to the next change of the segments; chore is held.
func (o *offsetLists) prune() {
	v := o.l.view.Load()
	if v == o.pruned {
		return
	}
	o.pruned = v

	current := map[string]bool{HolesFile + ".tmp": true}
	for i, s := range v.segs[:len(v.segs)-1] {
		current[offsetlist.ID{Base: s.ID().Base, End: v.segs[i+1].ID().Base, Size: s.Size()}.Name()] = true
	}

	o.files.Lock()
	defer o.files.Unlock()
	names, _ := o.l.o.FS.ReadDir(o.l.o.Dir)
	for _, name := range names {
		if strings.HasPrefix(name, offsetlist.Prefix) && !current[name] {
			_ = o.remove(name)
		}
	}
}
