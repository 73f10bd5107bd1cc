package fsck

import (
	"errors"
	"fmt"
	"path"

	"sekali/internal/storage/store"
	"sekali/internal/storage/wal"
	"sekali/internal/vfs"
)

const ruleWAL = "wal"

// ring is the write-ahead log of a directory that was not stopped in order, as a check has read it.
type ring struct {
	locate  wal.Locate
	found   map[wal.Key]wal.Outcome
	replica bool // of a cluster node, whose repairs change no record
}

// writeAhead reads the write-ahead log. From here on segment files are seen as the next start will have replayed them.
func (k *checker) writeAhead() error {
	var view vfs.FS
	var found wal.Replayed
	var locate wal.Locate
	var stale []wal.Key
	r, err := store.OpenWAL(k.fs, k.dir)
	if r != nil {
		locate, err = k.locator()
		if err == nil {
			_, stale, err = r.Vet(locate)
		}
		if err == nil {
			view, found, err = r.Overlay(locate)
		}
	}

	if errors.Is(err, wal.ErrDamaged) {
		k.lostRing(err)
		return nil
	}
	if r == nil && err == nil && wal.HasEntries(k.fs, k.dir) {
		k.note(wal.RingFile, ruleWAL, "it holds records, but "+store.FormatFile+" says that there is no write-ahead log",
			"one of them is an old copy; the next start does not replay the ring, and keeps it under a name that ends in .cut")
	}
	if r == nil || err != nil {
		return err
	}

	k.fs, k.ring = view, &ring{locate, found.Partitions, k.node}

	if found.Entries > 0 {
		k.note(wal.RingFile, ruleWAL, fmt.Sprintf("it holds %d bytes of %d partitions, which are checked as a part of "+
			"their segments", found.Bytes, len(found.Partitions)), "the next start replays them: keep the file")
	}
	for _, d := range found.Damage {
		k.note(wal.RingFile, ruleWAL, d.String(), "the next start skips it; a partition whose segment file lacks its "+
			"records is damaged")
	}
	if found.Torn != nil {
		k.note(wal.RingFile, ruleWAL, found.Torn.Describe(locate), "the next start skips it and keeps it as "+wal.TornFile+
			"; that loses no acknowledged record if a crash has torn it")
	}
	for _, key := range stale {
		dir, _ := locate(key) // Vet has found it
		k.note(wal.ControlFile, ruleWAL, "it is older than the segment files of "+path.Base(dir),
			"the next start skips the entries that contradict them")
	}
	if found.Lacks > 0 {
		k.shortRing(found.Lacks)
	}
	return nil
}

// ringHelp is the next step for a write-ahead log that has lost rounds.
func (k *checker) ringHelp() string {
	if k.node {
		return "start the node: it catches up from other replicas; copy the directory first if a partition has no other"
	}
	return "copy the directory; then put that same file back, not an older one, or give up the records that only the " +
		"write-ahead log held: " + k.repairCommand()
}

// shortRing plans to go on with the rounds that are left. A cluster node has to find the ring as it is, or it would
// take its copies for whole.
func (k *checker) shortRing(lacks int64) {
	k.damage(wal.RingFile, -1, ruleWAL, fmt.Sprintf("it lacks its last %d bytes, which may have held acknowledged records",
		lacks), k.ringHelp())
	if k.node {
		return
	}

	k.mend("keep the rounds that are left in "+wal.RingFile+"; records that only its end held are lost, and their "+
		"offsets may be given out again", func(fs vfs.FS, dir string) error {
		r, err := wal.Open(fs, dir)
		if err != nil {
			return err
		}
		return r.Lengthen()
	})
}

// locator finds partitions as a start does, and otherwise where the catalog has them: a repair gives such a directory
// its topic id back, and must not cost it its records.
func (k *checker) locator() (wal.Locate, error) {
	byID, err := store.LocateWAL(k.fs, k.dir)
	names := map[store.TopicID]string{}
	for _, t := range k.topics {
		if !t.Deleting {
			names[t.ID] = t.Name
		}
	}

	return func(key wal.Key) (string, error) {
		dir, err := byID(key)
		if name := names[key.Topic]; err != nil && name != "" {
			return path.Join(k.dir, store.TP{Topic: name, Partition: key.Partition}.String()), nil
		}
		return dir, err
	}, err
}

// lostRing plans to do without a write-ahead log that cannot be read. Any replica may then lack what it has
// acknowledged, with no mark to show it.
func (k *checker) lostRing(why error) {
	k.damage(wal.ControlFile, -1, ruleWAL, why.Error(), k.ringHelp())
	if k.node && k.replicas.Copies != nil {
		k.mend("mark every copy as lost: the node replaces it from another replica, unless it is the last one in sync",
			markAllLost)
	}
	k.mend("keep the files of the write-ahead log under names that end in .cut", wal.SetAside)
	k.mend("go on without it; records that only it holds are lost", store.RemoveWAL)
}

func markAllLost(fs vfs.FS, dir string) error {
	replicas, err := store.ReadReplicas(fs, dir)
	if err != nil {
		return err
	}

	for r := range replicas.Copies {
		replicas.Copies[r] = true
	}
	return store.WriteReplicas(fs, dir, replicas)
}

// end is the offset up to which the ring proves a log flushed; 0 without entries, or without a ring.
func (g *ring) end(key wal.Key) int64 {
	if g == nil {
		return 0
	}
	return g.found[key].End
}

// settle precedes a repair. It makes the segment files what the check has seen, and voids the entries of the partitions
// to be repaired, since a replay would undo that. The others stay for the next start, and so does what damaged rounds
// prove of them.
func (g *ring) settle(fs vfs.FS, dir string, plans []*repair) error {
	if g == nil || g.replica {
		return nil
	}

	r, err := wal.Open(fs, dir)
	if err == nil {
		_, _, err = r.Vet(g.locate)
	}
	if err != nil {
		return err
	}

	var keys []wal.Key
	repaired := map[wal.Key]bool{}
	for _, plan := range plans {
		keys = append(keys, plan.part.key)
		repaired[plan.part.key] = true
	}

	done, err := r.Replay(func(key wal.Key) (string, error) {
		dir, err := g.locate(key)
		if id, _ := store.ReadPartitionID(fs, dir); err == nil && id != key.Topic && !repaired[key] {
			return "", nil // nobody has said yet that these files are the topic's
		}
		return dir, err
	}, 8)
	for _, key := range keys {
		err = errors.Join(err, done.Partitions[key].Err)
	}
	if err != nil {
		return err
	}

	resumed := r.Resume(done)
	head, _ := resumed.Head()
	return resumed.Void(head, keys...)
}

// whoSays names the file the mark comes from, and where its entry stands there.
func (p *partCheck) whoSays() (name string, pos int64) {
	switch p.mark {
	case p.k.marks[p.place()]:
		name = store.MarkFile
	case p.recovery:
		name = store.RecoveryFile
	case p.k.ring.end(p.out.key):
		name = wal.RingFile
	default:
		name = store.StartFile
	}
	return name, p.k.lines[name][p.place()]
}
