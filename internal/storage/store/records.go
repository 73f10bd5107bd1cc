package store

import (
	"encoding/json"
	"fmt"
	"strings"

	"sekali/internal/protect"
	"sekali/meta"
)

// Keys of the metadata store that belong to this package. Values are JSON, except the counters and the cluster id,
// which are plain text.
const (
	topicPrefix  = "topic/"         // topic/<name>: record
	configPrefix = "config/topic/"  // config/topic/<name>: what is set, name to value
	serverPrefix = "config/broker/" // config/broker/<node>, config/broker/ for all: the same
	epochKey     = "epoch"
	pidKey       = "pid"
	clusterKey   = "cluster"
	adoptedKey   = "adopted" // some topic was written by Apache Kafka
	renewedKey   = "renewed" // producer ids below it are of a life before a restore
)

// States of a topic record.
const (
	stateActive   = "active"
	stateDeleting = "deleting"
)

// record is what meta says about a topic.
type record struct {
	ID         string `json:"id"`
	Partitions int32  `json:"partitions"`
	State      string `json:"state"`
	Internal   bool   `json:"internal,omitempty"`
	Imported   bool   `json:"imported,omitempty"` // from Apache Kafka; see holdImported
	IDs        bool   `json:"ids,omitempty"`      // it has, or once had, message ids
	Mirrored   bool   `json:"mirrored,omitempty"` // it belongs, or once belonged, to a mirror

	// GrownMs is the wall time at which partitions were last added under a window of message ids; 0: never.
	GrownMs int64 `json:"grown_ms,omitempty"`

	id TopicID
}

func encodeRecord(r record) []byte {
	r.ID = r.id.String()
	b, err := json.Marshal(r)
	return must(b, err)
}

func encodeSet(set map[string]string) []byte {
	b, err := json.Marshal(set)
	return must(b, err)
}

// must is for values whose encoding cannot fail: strings, numbers and maps of strings.
func must(b []byte, err error) []byte {
	if err != nil {
		return []byte("{}")
	}
	return b
}

func decodeRecord(it meta.Item) (r record, err error) {
	if err = json.Unmarshal(it.Value, &r); err == nil {
		r.id, err = ParseTopicID(r.ID)
	}
	if err == nil && (r.Partitions < 1 || r.State != stateActive && r.State != stateDeleting) {
		err = fmt.Errorf("%d partitions, state %q", r.Partitions, r.State)
	}
	if err != nil {
		return r, fmt.Errorf("store: metadata key %q: %w", it.Key, err)
	}
	return r, nil
}

func decodeSet(it meta.Item) (map[string]string, error) {
	set := map[string]string{}
	if err := json.Unmarshal(it.Value, &set); err != nil {
		return nil, fmt.Errorf("store: metadata key %q: %w", it.Key, err)
	}
	return set, nil
}

// TopicInfo is a topic as the metadata store has it, for tools.
type TopicInfo struct {
	Name       string
	ID         TopicID
	Partitions int32
	Internal   bool
	Deleting   bool
	Set        map[string]string // settings, never nil
	Imported   bool              // from a directory of Apache Kafka
	HadIDs     bool              // it has, or once had, message ids: its batches may lack records
	Mirrored   bool              // it belongs, or once belonged, to a mirror

	// Floors are what a protected topic keeps at least by a setting that is not in Set, whatever the default is.
	Floors map[string]string
}

// Adopted reports whether some topic was written by Apache Kafka, whose compaction leaves holes between segments too.
func Adopted(st *meta.State) bool {
	_, ok := st.Get(adoptedKey)
	return ok
}

// ReadCatalog decodes the topics of a metadata state, sorted by name, and the server settings that were stored at run
// time, by node ("": for all nodes).
func ReadCatalog(st *meta.State) (topics []TopicInfo, servers map[string]map[string]string, err error) {
	servers = map[string]map[string]string{}
	st.Range("", func(it meta.Item) bool {
		if name, ok := strings.CutPrefix(it.Key, topicPrefix); ok {
			var r record
			if r, err = decodeRecord(it); err != nil {
				return false
			}
			info := TopicInfo{Name: name, ID: r.id, Partitions: r.Partitions, Internal: r.Internal,
				Deleting: r.State == stateDeleting, Set: map[string]string{}, Imported: r.Imported, HadIDs: r.IDs,
				Mirrored: r.Mirrored}
			if c, ok := st.Get(configPrefix + name); ok {
				info.Set, err = decodeSet(c)
				info.Set, info.Floors = protect.Split(info.Set)
			}
			topics = append(topics, info)
		} else if node, ok := strings.CutPrefix(it.Key, serverPrefix); ok {
			servers[node], err = decodeSet(it)
		}
		return err == nil
	})
	return topics, servers, err
}
