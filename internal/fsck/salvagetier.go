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

	"sekali/internal/checkpoint"
	"sekali/internal/tier"
	"sekali/internal/tier/stored"
	"sekali/meta"
	"sekali/segment"
	"sekali/store"
)

// keepAllTiered is keepAll for a topic with records in the bucket.
const keepAllTiered = `{"cleanup.policy":"delete","remote.storage.enable":"true","retention.bytes":"-1",` +
	`"retention.ms":"-1"}`

const tierWarning = "the node only reads the bucket until you have checked its topics and run: sekali tier claim " +
	"--execute. Records that were deleted from a tiered topic may be back"

// salvageTiers finds in the bucket what the repaired metadata lacks of it. Without that a start would take the local
// start for the log start, and the sweep would take the history for dead.
func (k *checker) salvageTiers(state *meta.State, names []string) (ops []meta.Op, notes []string, err error) {
	features, _, err := k.read(store.FeaturesFile)
	listed := slices.Contains(strings.Fields(string(features)), store.FeatureTiering)
	inside := slices.Contains(names, store.RemoteDir)
	if err != nil || !listed && !inside && !stored.InUse(state) {
		return nil, nil, err
	}
	if k.bucketErr != nil || k.bucket == nil && !inside {
		return nil, nil, cmp.Or(k.bucketErr, errors.New("sekali.tier.url is not set"))
	}
	bucket, tiered := stored.Bucket(k.fs, k.dir, k.bucket), map[string]bool{}
	for _, name := range names {
		log, ok := k.localLog(name)
		if !ok {
			continue
		}
		t, keyOps, err := stored.Recover(context.Background(), bucket, state, log)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", name, err)
		}
		ops = append(ops, keyOps...)
		if topic := log.TP.Topic; t.Holds() {
			notes = append(notes, fmt.Sprintf("%s has the offsets %d to %d in %s", name, t.Start, t.End-1, bucket))
			if !tiered[topic] && !isTiered(state, topic) {
				ops = append(ops, meta.Op{Key: metaConfig + topic, Value: []byte(keepAllTiered)})
			}
			tiered[topic] = true
		} else if log.Start > 0 && !store.IsInternalName(topic) {
			notes = append(notes, fmt.Sprintf("%s BEGINS AT OFFSET %d: %s has nothing that leads up to it", name,
				log.Start, bucket))
		}
	}
	return append(ops, tier.Disown(false)), append(notes, tierWarning), nil
}

func isTiered(state *meta.State, topic string) bool {
	var set map[string]string
	it, _ := state.Get(metaConfig + topic)
	_ = json.Unmarshal(it.Value, &set) // no settings: not tiered
	c, _ := store.ParseTopic(set, store.TopicConfig{})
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
	log = stored.Log{TP: tp, Start: k.starts[store.Place{Topic: tp.Topic, Partition: tp.Partition}]}
	files, _ := k.fs.ReadDir(path.Join(k.dir, name)) // the partition's own check meets an error again
	for _, file := range files {
		if base, suffix, ok := segment.ParseName(file); ok && suffix == segment.LogSuffix && k.starts == nil {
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
