package store

import (
	"context"
	"errors"
	"fmt"
	iofs "io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"sekali/internal/base/retention"
	"sekali/internal/kraft"
	"sekali/internal/storage/checkpoint"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/recycle"
	"sekali/internal/storage/space"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
	"sekali/meta"
)

var errNotExist = iofs.ErrNotExist

// content tells what a directory that is named like a partition holds.
type content uint8

const (
	contentForeign   content = iota // other files alone, or it is no directory
	contentNone                     // nothing: a creation that a crash cut short leaves no more
	contentPartition                // files of a partition, if only in part
)

func (s *Store) look(name string) (content, error) {
	dir := path.Join(s.c.Dir, name)
	st, err := s.c.FS.Stat(dir)
	if err != nil || !st.IsDir {
		return contentForeign, vfs.IgnoreMissing(err)
	}
	names, err := s.c.FS.ReadDir(dir)
	switch {
	case err != nil:
		return contentForeign, fmt.Errorf("store: %w", err)
	case len(names) == 0:
		return contentNone, nil
	case slices.ContainsFunc(names, ourFile):
		return contentPartition, nil
	}
	return contentForeign, nil
}

// ourFile knows the files of a partition directory by their names.
func ourFile(name string) bool {
	if name == TopicIDFile || strings.HasPrefix(name, "leader-epoch-checkpoint") ||
		strings.HasPrefix(name, tierformat.KeyFile) || recycle.Owns(name) ||
		strings.HasPrefix(name, plog.HolesFile) || strings.HasPrefix(name, idmap.FilePrefix) {
		return true
	}
	digits, suffix, _ := strings.Cut(name, ".")
	if len(digits) != 20 || strings.Trim(digits, "0123456789") != "" {
		return false
	}
	switch suffix {
	case "log", "index", "timeindex", "txnindex", "snapshot":
		return true
	}
	return false
}

// adopt takes over the topics of a directory that Apache Kafka wrote: names from the directories, ids from
// partition.metadata, settings from Kafka's metadata. It can be cut short and begun again: what is in our metadata is
// not taken twice.
func (s *Store) adopt(names []string) error {
	state, _, err := s.c.Meta.Snapshot(context.Background())
	if err != nil {
		return fmt.Errorf("store: metadata: %w", err)
	}
	found := map[string]record{}
	for _, name := range names {
		topic, n, kind := parseDir(name)
		if kind != dirLive || topic == kraft.Topic || n >= PartitionsMax {
			continue
		}
		if _, known := state.Get(topicPrefix + topic); known {
			continue
		}
		holds, err := s.look(name)
		if err != nil {
			return err
		}
		if holds != contentPartition {
			continue
		}
		rec, seen := found[topic]
		if !seen {
			rec = record{State: stateActive, Internal: IsInternalName(topic)}
			if rec.id, err = s.adoptedID(path.Join(s.c.Dir, name)); err != nil {
				return err
			}
		}
		rec.Partitions = max(rec.Partitions, n+1)
		found[topic] = rec
	}
	if err := s.adoptPartitions(state, names); err != nil {
		return err
	}
	k, err := s.adoptedMetadata(state, names, found)
	if err != nil || k == nil && len(found) == 0 {
		return err
	}
	for _, topic := range slices.Sorted(maps.Keys(found)) {
		if err := s.fillGaps(topic, found[topic]); err != nil {
			return err
		}
	}
	if err := s.c.FS.SyncDir(s.c.Dir); err != nil {
		return fmt.Errorf("store: %w", err)
	}
	if err := s.importCatalog(state, names, found, k); err != nil {
		return err
	}
	for topic, rec := range found {
		s.c.notice(Notice{Kind: NoticeAdopted, TP: TP{Topic: topic, ID: rec.id, Partition: rec.Partitions}, Path: s.c.Dir,
			Text: "a topic found in the directory: imported from Apache Kafka, or recovered after a repair"})
	}
	return nil
}

// adoptPartitions takes over those that were added to a topic after the metadata ends, which was cut or put back from a
// copy: their directories bear the topic's id.
func (s *Store) adoptPartitions(state *meta.State, names []string) error {
	grown := map[string]record{}
	for _, name := range names {
		topic, n, kind := parseDir(name)
		it, known := state.Get(topicPrefix + topic)
		if kind != dirLive || !known || n >= PartitionsMax {
			continue
		}
		rec, err := decodeRecord(it)
		if err != nil {
			return err
		}
		id, err := ReadPartitionID(s.c.FS, path.Join(s.c.Dir, name))
		if err != nil || id != rec.id || rec.State != stateActive || n < max(rec.Partitions, grown[topic].Partitions) {
			continue
		}
		rec.Partitions = n + 1
		grown[topic] = rec
	}
	for topic, rec := range grown {
		if err := s.fillGaps(topic, rec); err != nil {
			return err
		}
		op := meta.Op{Key: topicPrefix + topic, Value: encodeRecord(rec)}
		if _, err := s.c.Meta.Txn(context.Background(), nil, []meta.Op{op}); err != nil {
			return fmt.Errorf("store: metadata: %w", err)
		}
	}
	return nil
}

// adoptedMetadata reads Kafka's metadata, nil where there is none, and gives the topics found as many partitions as
// they had there. It is an error if this directory lacks some of them.
func (s *Store) adoptedMetadata(state *meta.State, names []string, found map[string]record) (*kraft.Metadata, error) {
	k, err := kraft.Read(s.c.FS, s.c.Dir, s.id.NodeID)
	if err != nil {
		return nil, fmt.Errorf("%w; put a whole copy of %s-0 there, from any node of the cluster, or move it away: "+
			"topics then keep every record, but their settings, ACLs and users are not imported", err, kraft.Topic)
	}
	if k != nil {
		for topic, rec := range found {
			rec.Partitions = max(rec.Partitions, int32(len(k.Held[rec.id])))
			found[topic] = rec
		}
	}
	// Once the directory has been opened here, Kafka's metadata may name topics that were deleted since: only gaps count.
	held := k
	marks, _ := ReadOffsets(s.c.FS, s.c.Dir, MarkFile) // a damaged file proves nothing
	if _, opened := marks[MetaPlace]; opened || hasServed(state, names) {
		held = nil
	}
	if err := elsewhere(names, found, held); err != nil {
		return nil, fmt.Errorf("%w: %s", err, s.c.Dir)
	}
	if held != nil && !s.c.ImportIncomplete {
		return k, checkCopies(held.Copies(), found)
	}
	return k, nil
}

// elsewhere is an error that names the partitions Kafka kept on this node and that are not in the directory: a broker
// with several log.dirs spreads each topic over them, and what is missing would be served as empty. Without Kafka's
// metadata every gap in a topic counts. An empty directory stands for a partition that is to begin empty.
func elsewhere(names []string, found map[string]record, k *kraft.Metadata) error {
	there := map[string]bool{}
	for _, name := range names {
		there[name] = true
	}
	var missing []string
	need := func(topic string, n int32) {
		if name := dirName(topic, n); !there[name] {
			missing = append(missing, name)
		}
	}
	if k == nil {
		for topic, rec := range found {
			for n := range rec.Partitions {
				need(topic, n)
			}
		}
	} else {
		for id, parts := range k.Held {
			for n, here := range parts {
				if here {
					need(k.Names[id], n)
				}
			}
		}
	}
	if len(missing) == 0 {
		return nil
	}
	slices.Sort(missing)
	return fmt.Errorf("%w: %d that Apache Kafka had are not in this directory: %s; move them here from the other "+
		"log.dirs of the broker (docs/kafka.md), or make an empty directory for each that is to begin without records",
		ErrMissing, len(missing), strings.Join(missing[:min(len(missing), 10)], ", "))
}

// adoptedID reads the id of a directory's topic; an old one that bears none gets one.
func (s *Store) adoptedID(dir string) (TopicID, error) {
	id, err := ReadPartitionID(s.c.FS, dir)
	if !errors.Is(err, errNotExist) {
		return id, err
	}
	return newID(s.c.Rand)
}

// fillGaps writes ids where they are missing and makes the partitions that this directory does not hold, as a
// member of a larger cluster has only some.
func (s *Store) fillGaps(topic string, rec record) error {
	for n := range rec.Partitions {
		dir := path.Join(s.c.Dir, dirName(topic, n))
		if err := s.c.FS.MkdirAll(dir, 0o755); err != nil {
			return fmt.Errorf("store: %w", err)
		}
		_, err := ReadPartitionID(s.c.FS, dir)
		if errors.Is(err, errNotExist) {
			err = vfs.WriteFileAtomic(s.c.FS, dir, TopicIDFile, encodeTopicID(rec.id))
		}
		if err != nil {
			return fmt.Errorf("store: %w", err)
		}
	}
	return nil
}

// becomeOurs ends the adoption: producer ids of the past will not be given out again, the durable marks are filed,
// and the format marker says from now on whose directory this is.
func (s *Store) becomeOurs(opened []*part) error {
	last := int64(-1)
	for _, p := range opened {
		last = max(last, p.log.Load().MaxProducerID(pidsFoundBelow))
	}
	if len(opened) > 0 { // also where no producer is known: there may be some that wrote nothing yet
		if err := raisePIDs(context.Background(), s.c.Meta, last+pidGap); err != nil {
			return err
		}
	}
	if err := MendFormat(s.c.FS, s.c.Dir); err != nil { // a repair removes the marker and leaves the features
		return fmt.Errorf("store: %s: %w", FormatFile, err)
	}
	return nil
}

// settle matches the directories with the catalog. What a deletion left is removed; a partition directory that
// belongs to no topic, or to another one of the same name, is set aside, or removed if it holds no record (the rest
// of a creation that a crash cut short); anything else is left alone and told.
func (s *Store) settle(names []string) error {
	for _, name := range names {
		topic, n, kind := parseDir(name)
		full := path.Join(s.c.Dir, name)
		switch {
		case kind == dirDelete:
			s.sched.purge = true
		case ownName(name):
		case strings.HasSuffix(name, ".tmp") && ownName(strings.TrimSuffix(name, ".tmp")):
			if err := s.c.FS.Remove(full); err != nil {
				return fmt.Errorf("store: %w", err)
			}
			s.c.notice(Notice{Kind: NoticeRemoved, Path: full, Text: "an unfinished file"})
		case kind == dirLive && topic != kraft.Topic:
			if err := s.settleLive(name, topic, n); err != nil {
				return err
			}
		default:
			s.c.notice(Notice{Kind: NoticeForeign, Path: full})
		}
	}
	if err := s.c.FS.SyncDir(s.c.Dir); err != nil {
		return fmt.Errorf("store: %w", err)
	}
	return nil
}

// ownName knows the files at the top of a data directory, ours and Kafka's.
func ownName(name string) bool {
	switch name {
	case FormatFile, PropertiesFile, CleanFile, LockFile, RecoveryFile, StartFile, MarkFile, CleanerFile, HighFile,
		ReserveFile, space.SpareFile, SocketFile, FeaturesFile, RemoteDir, ManifestsDir, meta.LogName, meta.SnapshotName,
		retention.ClockFile, ScrubFile, checkpoint.DamageFile, CutDir:
		return true
	}
	return walName(name) || strings.HasPrefix(name, meta.LogName+".") ||
		strings.HasPrefix(name, "sekali.coord-") ||
		strings.HasPrefix(name, "sekali.group-")
}

func (s *Store) settleLive(name, topic string, n int32) error {
	full := path.Join(s.c.Dir, name)
	holds, err := s.look(name)
	if err != nil {
		return err
	}
	if holds == contentForeign {
		s.c.notice(Notice{Kind: NoticeForeign, Path: full})
		return nil
	}
	s.mu.Lock()
	rec, known := s.records[topic]
	s.mu.Unlock()
	id, err := ReadPartitionID(s.c.FS, full)
	if known && n < rec.Partitions {
		return nil // another id, or one that cannot be read, is told when the log is opened
	}
	removed, err := removeLaid(s.c.FS, full)
	if err != nil {
		return err
	}
	if removed {
		s.c.notice(Notice{Kind: NoticeRemoved, Path: full, Text: "an empty partition of no known topic"})
		return nil
	}
	if err := s.moveAside(TP{Topic: topic, Partition: n}, full, dirStray); err != nil {
		return err
	}
	s.c.notice(Notice{Kind: NoticeStray, TP: TP{Topic: topic, ID: id, Partition: n}, Path: full,
		Text: "a partition with records of no known topic was set aside as -stray"})
	return nil
}
