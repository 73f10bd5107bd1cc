package fsck

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

// Keys of the metadata that a repair writes; the topic's name follows.
const (
	metaTopic  = "topic/"
	metaConfig = "config/topic/"
)

// keepAll are the settings under which a topic loses no record, whatever the defaults are.
const keepAll = `{"cleanup.policy":"delete","retention.bytes":"-1","retention.ms":"-1"}`

// metaWarning is what an operator has to know before metadata is given up.
const metaWarning = `LOST: the changes of topics, settings, users and rules that the metadata does not hold any more.
    What they were cannot be known:
    - a right that was taken back may hold again, and so may a deleted user or an old password
    - a DENY rule may be gone
    - settings of a topic, or defaults set at run time, may be gone or older
    Make the first start where no client reaches the node. Then look, and put right: sekali acl list,
    sekali user list, sekali topic describe`

// mendMeta plans what can be done about metadata that does not load, or that ends too early: its whole records are
// written anew, and topics that they do not know are taken from their directories, as in a directory that Apache Kafka
// wrote.
func (k *checker) mendMeta(names []string) error {
	s, err := meta.Salvage(k.dir, k.fs)
	var corrupt *meta.CorruptError
	anew := errors.As(err, &corrupt)
	if anew {
		s = &meta.Salvaged{Before: &meta.State{}, After: &meta.State{}}
	} else if err != nil {
		return err
	}
	ops, kept := k.keepTopics(s, names)
	lifts, lifted := liftRetention(s, k.marks[store.MetaPlace], kept)
	ops, kept = append(ops, lifts...), append(kept, lifted...)
	ops = append(ops, epochAbove(s, k.marks[store.MetaPlace])...)
	tierOps, tierNotes, err := k.salvageTiers(s.After.With(meta.Change{Rev: s.Last() + 1, Ops: ops}), names)
	if err != nil {
		k.damage(meta.LogName, -1, ruleTier, "its repair needs the bucket of the tiered topics: "+err.Error(),
			giveBucket+orAcceptLoss)
		k.stuck = true
		return nil
	}
	ops = append(ops, tierOps...)
	what := fmt.Sprintf("write %s anew with its whole records, up to revision %d, %d given up among them; keep all of it "+
		"as %s.cut", meta.LogName, s.Last(), lostAbove(s, 0), meta.LogName)
	if anew {
		what = fmt.Sprintf("begin the metadata anew; keep what there is of %s and %s under names that end in .cut",
			meta.LogName, meta.SnapshotName)
	}
	k.mend(what, func(fs vfs.FS, dir string) error {
		if err := k.barStart(fs, s.Last()+1); err != nil {
			return err
		}
		return replaceMeta(fs, dir, s.Encode(ops), anew)
	})
	k.mend("remove "+store.FormatFile+": the next start takes unknown topics from their directories",
		func(fs vfs.FS, dir string) error {
			return vfs.IgnoreMissing(fs.Remove(path.Join(dir, store.FormatFile)))
		})
	if len(kept) > 0 {
		k.fix.notes = append(k.fix.notes, "topics whose settings may be lost get retention.ms=-1 and retention.bytes=-1, "+
			"where theirs is in doubt, and grow until you set theirs again: "+strings.Join(kept, ", "))
	}
	k.fix.notes = append(append(k.fix.notes, tierNotes...), metaWarning)
	return nil
}

// barStart files a durable mark above the revision that the repaired metadata ends at. Until the format marker is gone,
// too, a start is then refused, which would set unknown topics aside, and a check plans the rest.
func (k *checker) barStart(fs vfs.FS, end meta.Rev) error {
	if !k.ours || k.marks[store.MetaPlace] > int64(end) {
		return nil
	}
	marks := store.Offsets{}
	maps.Copy(marks, k.marks)
	marks[store.MetaPlace] = int64(end) + 1
	return store.WriteOffsets(fs, k.dir, store.MarkFile, marks)
}

// lostAbove counts the changes above a revision that are lost between whole ones.
func lostAbove(s *meta.Salvaged, rev meta.Rev) (n int64) {
	for _, c := range s.Changes {
		n += int64(btoi(c.Rev > rev && len(c.Ops) == 0))
	}
	return n
}

// epochAbove counts every change that is lost since the last known start as a start: one that wrote no record has left
// its epoch in no partition. Producer ids need nothing like it: they go by the clock, and above those in the logs.
func epochAbove(s *meta.Salvaged, mark int64) []meta.Op {
	it, _ := s.After.Get(metaEpoch)
	epoch, _ := strconv.ParseInt(string(it.Value), 10, 32) // without one the count begins at 0
	epoch += lostAbove(s, it.Rev) + max(s.Beyond, mark-int64(s.Last()))
	return []meta.Op{{Key: metaEpoch, Value: strconv.AppendInt(nil, epoch, 10)}}
}

// topicRecord is what a repair needs of the value of a topic's key.
type topicRecord struct {
	ID         string
	Partitions int32
}

func topicRecordOf(value []byte) (r topicRecord) {
	_ = json.Unmarshal(value, &r) // none is no topic; one that makes no sense is told by the next check
	return r
}

// unsettled are the topics of which the changes have a record but maybe not the settings. Behind a lost change, the
// first record of a topic with several partitions may be its growth, not its creation, and one that takes the place of
// another topic finds that one's settings.
func unsettled(s *meta.Salvaged) map[string]bool {
	doubt, ids, lost := map[string]bool{}, map[string]string{}, false
	s.Before.Range(metaTopic, func(it meta.Item) bool {
		ids[strings.TrimPrefix(it.Key, metaTopic)] = topicRecordOf(it.Value).ID
		return true
	})
	for _, c := range s.Changes {
		lost = lost || len(c.Ops) == 0
		for _, op := range c.Ops {
			if name, ok := strings.CutPrefix(op.Key, metaConfig); ok {
				delete(doubt, name) // it holds all that is set, and follows the topic's key in a creation
			} else if name, ok := strings.CutPrefix(op.Key, metaTopic); ok {
				r := topicRecordOf(op.Value)
				if op.Value == nil {
					delete(doubt, name)
				} else if lost && r.ID != ids[name] && (r.Partitions > 1 || ids[name] != "") {
					doubt[name] = true
				}
				ids[name] = r.ID
			}
		}
	}
	return doubt
}

// keepTopics gives keepAll to the topics whose settings may be lost, and names them.
func (k *checker) keepTopics(s *meta.Salvaged, names []string) (ops []meta.Op, kept []string) {
	doubt, borne := unsettled(s), map[string][]string{}
	for _, name := range names {
		tp, moved, isPart := store.ParseDir(name)
		if !isPart || moved != "" || name == kraftDir {
			continue
		}
		if id, err := store.ReadPartitionID(k.fs, path.Join(k.dir, name)); err == nil {
			borne[tp.Topic] = append(borne[tp.Topic], id.String())
		} else if bytes, _ := k.logBytes(path.Join(k.dir, name)); bytes == 0 {
			continue // nothing tells that it is a partition
		}
		_, known := s.After.Get(metaTopic + tp.Topic)
		if _, set := s.After.Get(metaConfig + tp.Topic); !known && !set {
			doubt[tp.Topic] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(borne)) {
		// The directories are of a later topic of that name, and would be deleted or served as the earlier one's.
		if it, known := s.After.Get(metaTopic + name); known && !slices.Contains(borne[name], topicRecordOf(it.Value).ID) {
			ops, doubt[name] = append(ops, meta.Op{Key: it.Key}), true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(doubt)) {
		set := `{"cleanup.policy":"compact"}` // what a journal always has
		if !store.IsInternalName(name) {
			set, kept = keepAll, append(kept, name)
		}
		ops = append(ops, meta.Op{Key: metaConfig + name, Value: []byte(set)})
	}
	return ops, kept
}

// replaceMeta puts a log in the place of the one there is, which is kept aside; anew: so is the snapshot, which goes.
func replaceMeta(fs vfs.FS, dir string, log []byte, anew bool) error {
	err := metaAside(fs, dir, meta.LogName)
	if err == nil && anew {
		err = metaAside(fs, dir, meta.SnapshotName)
	}
	if err == nil && anew {
		err = errors.Join(vfs.IgnoreMissing(fs.Remove(path.Join(dir, meta.SnapshotName))), fs.SyncDir(dir))
	}
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(fs, dir, meta.LogName, log)
}
