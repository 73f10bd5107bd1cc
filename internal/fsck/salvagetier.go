package fsck

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"sekali/internal/blob"
	"sekali/internal/feature"
	"sekali/internal/protect"
	"sekali/internal/storage/checkpoint"
	"sekali/internal/storage/store"
	"sekali/internal/tier"
	"sekali/internal/tier/stored"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
	"sekali/meta"
	"sekali/segment"
)

// keepAllTiered is keepAll for a topic with records in the bucket.
const keepAllTiered = `{"cleanup.policy":"delete","remote.storage.enable":"true","retention.bytes":"-1",` +
	`"retention.ms":"-1"}`

const tierWarning = "the node only reads the bucket until it claims it, and records that were deleted from a " +
	"tiered topic may be back. 'sekali tier claim' then lists what a claim would give up"

// salvageTiers finds in the bucket what the repaired metadata lacks of it. Without that a start would take the local
// start for the log start, and the sweep would take the history for dead.
func (k *checker) salvageTiers(state *meta.State, names []string) (ops []meta.Op, notes []string, err error) {
	inside := slices.Contains(names, store.RemoteDir)
	if !k.listsTiering() && !inside && !stored.InUse(state) {
		return nil, nil, nil
	}
	lacksBucket := k.bucket == nil && !inside && !k.acceptLoss
	if k.bucketErr != nil || lacksBucket {
		return nil, nil, cmp.Or(k.bucketErr, errors.New("sekali.tier.url is not set"))
	}

	bucket := stored.Bucket(k.fs, k.dir, k.bucket)
	tiered := map[string]bool{}
	var gaps tierGaps
	var outdated []string // directories whose copy of the key would make readers wait
	for _, name := range names {
		log, ok := k.localLog(name)
		if !ok {
			continue
		}

		t, keyOps, err := stored.Recover(context.Background(), bucket, state, log)
		_, copied, _ := k.read(path.Join(name, tierformat.KeyFile))
		if copied && !t.Holds() {
			outdated = append(outdated, name)
		}
		if err == nil {
			err = gaps.note(bucket, t, log, len(keyOps) > 0, copied || isTiered(state, log.TP.Topic))
		}
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", name, err)
		}

		ops = append(ops, keyOps...)
		if topic := log.TP.Topic; t.Holds() {
			note := fmt.Sprintf("%s has the offsets %d to %d in %s", name, t.Start, t.End-1, bucket)
			if len(keyOps) == 0 {
				note = fmt.Sprintf("%s CANNOT BE READ UP TO OFFSET %d from %s", name, log.Start, bucket)
			}
			notes = append(notes, note)
			if !tiered[topic] && !isTiered(state, topic) {
				ops = append(ops, meta.Op{Key: metaConfig + topic, Value: []byte(keepAllTiered)})
			}
			tiered[topic] = true
		} else if log.Start > 0 && !store.IsInternalName(topic) {
			notes = append(notes, fmt.Sprintf("%s BEGINS AT OFFSET %d: %s has nothing that leads up to it", name,
				log.Start, bucket))
		}
	}

	if lost := gaps.suspects(); len(lost) > 0 && !k.acceptLoss {
		return nil, nil, fmt.Errorf("%s has nothing that leads up to %s (partitions like that: %d)", bucket, lost[0],
			len(lost))
	}

	for _, name := range outdated {
		k.mend("remove "+path.Join(name, tierformat.KeyFile), func(fs vfs.FS, dir string) error {
			dir = path.Join(dir, name)
			return errors.Join(vfs.IgnoreMissing(fs.Remove(path.Join(dir, tierformat.KeyFile))), fs.SyncDir(dir))
		})
	}
	return append(ops, tier.Disown(state, false)), append(notes, tierWarning), nil
}

// tierGaps collects the logs that begin above offset 0 for no known reason. Plain retention leaves such logs too.
type tierGaps struct {
	all, tiered []string
	recognised  bool // the bucket has objects of some partition, so it is the right one
}

// note takes in the result of stored.Recover. found says that it has found a manifest, on that the topic is tiered.
func (g *tierGaps) note(bucket blob.Store, t stored.Partition, log stored.Log, found, on bool) error {
	if store.IsInternalName(log.TP.Topic) {
		return nil
	}

	objects, err := bucket.List(context.Background(), t.ID().Prefix())
	g.recognised = g.recognised || len(objects) > 0
	if !found && t.Start < log.Start {
		gap := fmt.Sprintf("offset %d of %s", log.Start, log.TP)
		g.all = append(g.all, gap)
		if on || t.Holds() || len(objects) > 0 {
			g.tiered = append(g.tiered, gap)
		}
	}
	return err
}

// suspects are the logs whose history the repair may hide.
func (g *tierGaps) suspects() []string {
	if g.recognised {
		return g.tiered
	}
	return g.all
}

// listsTiering also holds if the features cannot be read.
func (k *checker) listsTiering() bool {
	features, _, err := k.read(store.FeaturesFile)
	return err != nil || slices.Contains(strings.Fields(string(features)), feature.Tiering)
}

func isTiered(state *meta.State, topic string) bool {
	var set map[string]string
	it, _ := state.Get(metaConfig + topic)
	_ = json.Unmarshal(it.Value, &set) // no settings: not tiered
	own, _ := protect.Split(set)
	c, _ := store.ParseTopic(own, store.TopicConfig{})
	return c.Tier.On
}

// localLog describes the partition in a directory, if that bears a topic id.
func (k *checker) localLog(name string) (log stored.Log, ok bool) {
	tp, moved, isPart := store.ParseDir(name)
	id, err := store.ReadPartitionID(k.fs, path.Join(k.dir, name))
	if !isPart || moved != "" || err != nil {
		return log, false
	}

	tp.ID = id
	start, filed := k.starts[store.Place{Topic: tp.Topic, Partition: tp.Partition}]
	log = stored.Log{TP: tp, Start: start}
	files, _ := k.fs.ReadDir(path.Join(k.dir, name)) // the partition's own check meets an error again
	for _, file := range files {
		if base, suffix, ok := segment.ParseName(file); ok && suffix == segment.LogSuffix && !filed {
			log.Start = base
			break
		}
	}

	b, _, _ := k.read(path.Join(name, epochName))
	if epochs, fault := checkpoint.DecodeEpochs(b); fault == nil {
		log.Epochs = epochs
	}
	return log, true
}
