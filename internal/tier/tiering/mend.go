package tiering

import (
	"cmp"
	"errors"
	"fmt"

	"sekali/internal/base/shell"
	"sekali/internal/storage/plog"
	"sekali/internal/tier/rebuild"
	"sekali/internal/tier/tierformat"
)

// mendManifests rebuilds the manifests that some request has found missing or damaged.
func (s *Service) mendManifests(watcher *rebuild.Watcher) (first error) {
	mender := s.core.Mender()
	for _, id := range watcher.Take() {
		topic := s.c.Store.Catalog().ByID[id.Topic]
		if topic == nil {
			continue
		}

		mended, err := mender.Mend(s.ctx, id)
		if err != nil {
			watcher.Suspect(id)
			first = cmp.Or(first, s.explainMend(topic.Name, id, err))
			continue
		}

		if w := (*s.work.Load())[s.localLog(id)]; w != nil { // also if another node has rebuilt it
			w.audit.hasten()
			w.upload.hasten()
			w.release.hasten()
		}
		if rebuild.IsLoss(s.sweep.lastError()) {
			s.sweep.hasten()
		}

		if mended.Lost == "" {
			continue
		}
		log := s.c.Log.With("topic", topic.Name, "partition", id.Partition, "object", mended.Lost)
		if !mended.Proven {
			log = log.With("unverified", "no hashes confirm it; if objects of the partition were deleted too, it may "+
				"list those of a history that a restore gave up")
		}
		log.Warn("a manifest in the bucket was missing or damaged, and has been rebuilt")
	}
	return first
}

// explainMend advises a trim only where that takes no record that the bucket or this node's disk still has.
func (s *Service) explainMend(topic string, id tierformat.ID, err error) error {
	err = fmt.Errorf("the manifest of %s-%d cannot be rebuilt: %w", topic, id.Partition, err)
	if errors.Is(err, rebuild.ErrAmbiguous) {
		key, _ := s.meta.Key(id)
		return fmt.Errorf("%w. Put %s back from the store's versions, or move the objects of the abandoned history out "+
			"of the bucket", err, key.Manifest)
	}

	var hole rebuild.Hole
	if !errors.As(err, &hole) {
		return err
	}

	err = fmt.Errorf("%w. Put the objects back below %s from the store's versions or a copy. %s", err, id.Prefix(),
		tryBackups)
	key, _ := s.meta.Key(id)
	if l := s.localLog(id); l != nil && hole.From == key.Start && hole.Next <= l.Offsets().Start {
		err = fmt.Errorf("%w. If they are gone for good; run: %s", err,
			shell.Command("sekali topic trim", topic, fmt.Sprintf("--partition %d --before %d", id.Partition, hole.Next)))
	}
	return err
}

// localLog returns this node's replica of a partition, or nil unless it has one that is online.
func (s *Service) localLog(id tierformat.ID) *plog.Log {
	t := s.c.Store.Catalog().ByID[id.Topic]
	if t == nil || int(id.Partition) >= len(t.Partitions) {
		return nil
	}
	if l := t.Partitions[id.Partition]; l != nil && l.Err() == nil {
		return l
	}
	return nil
}
