package cluster

import (
	"encoding/base64"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"sekali/internal/check"
	"sekali/internal/cluster/peer"
	"sekali/internal/feature"
)

// TP names a partition by its topic's id.
type TP = peer.TP

const (
	// NoNode stands where there is no leader or controller.
	NoNode int32 = -1
	// Level is the highest feature level of this program.
	Level = feature.Highest
	// LevelVerified is the feature level from which nodes verify each other's copies and metadata.
	LevelVerified = 3
	// Level5 is the feature level of all that 0.3.0 would misread. docs/upgrading.md lists it.
	Level5 = 5
	// Level6 is the feature level of all that 0.4.0 would misread or ignore. docs/upgrading.md lists it.
	Level6 = 6
	// OffsetsTopic has one partition for each group shard.
	OffsetsTopic = "__consumer_offsets"

	levelMin = 1 // the lowest feature level of this program
)

// The keys of this package. Their values are JSON objects, and a rewrite keeps the members that it does not know.
const (
	nodePrefix  = "node/"  // node/<id>: nodeRecord; its revision is the node epoch
	livePrefix  = "live/"  // live/<id>: epochRecord; present while the node is not fenced
	drainPrefix = "drain/" // drain/<id>: epochRecord; present while the node stops
	partPrefix  = "part/"  // part/<topic id>/<partition>: partRecord
	gonePrefix  = "gone/"  // gone/<topic id>/<shard>: the shard has committed the topic's tombstones
	levelKey    = "level"  // levelRecord

	vacatePrefix = "vacate/" // vacate/<id>: present while the node's replicas are being moved away
	lostPrefix   = "lost/"   // lost/<id>: present from when the node is given up until it is back
	forkedPrefix = "forked/" // forked/<id>: present from when the node shows another history until it is back
)

// Keys of package store that are read here. The controller removes a deleted topic's and raises the epoch.
const (
	topicPrefix     = "topic/"
	anyConfigPrefix = "config/"
	configPrefix    = "config/topic/"
	serverConfigKey = "config/broker/"
	epochKey        = "epoch"
)

// partitionsMax bounds what a topic's record can make a View allocate.
const partitionsMax = 1 << 20

// Listener is an address that a node advertises to clients.
type Listener struct {
	Name string `json:"name"`
	Host string `json:"host"`
	Port int32  `json:"port"`
}

type nodeRecord struct {
	Directory   string     `json:"directory"`
	Incarnation string     `json:"incarnation"`
	Listeners   []Listener `json:"listeners"`
	Peer        string     `json:"peer"`
	Rack        string     `json:"rack,omitempty"`
	LevelMin    int        `json:"level_min"`
	LevelMax    int        `json:"level_max"`
	// Emptied is set from the first start on another directory until the node has left every ISR.
	Emptied bool `json:"emptied,omitzero"`
	// Lineage is the node epoch whose proofs this start has kept over orderly stops; 0: none.
	Lineage int64 `json:"lineage,omitzero"`
	// Boot is Config.Boot. Rebooted is set from the first start under another Boot until one finds all copies proven.
	Boot     string `json:"boot,omitempty"`
	Rebooted bool   `json:"rebooted,omitzero"`
	// GivesUp and ReportsIDs equal Incarnation. 0.7.0 and 0.8.0 take a node without them for one of an earlier release.
	GivesUp    string `json:"gives_up,omitempty"`
	ReportsIDs string `json:"reports_ids,omitempty"`
	// ResumeMs is Config.ResumeAfter.
	ResumeMs int64 `json:"resume_ms,omitzero"`
	// continues is Config.Continues.
	continues string
	// Cut lists, as <topic id>/<partition>, the copies that this start found shortened.
	Cut     []string       `json:"cut,omitempty"`
	Unknown jsontext.Value `json:",embed"` //nolint:staticcheck // an option of this JSON library that it does not know
}

type epochRecord struct {
	NodeEpoch int64    `json:"node_epoch"`
	Demoted   Demotion `json:"demoted,omitempty"` // only in a live key
}

type levelRecord struct {
	Level   int            `json:"level"`
	Unknown jsontext.Value `json:",embed"` //nolint:staticcheck // an option of this JSON library that it does not know
}

type partRecord struct {
	Topic           string  `json:"topic"` // the name under which the key becomes visible
	Replicas        []int32 `json:"replicas"`
	ISR             []int32 `json:"isr"`
	Floor           int     `json:"floor"`
	Leader          int32   `json:"leader"`
	LeaderEpoch     int32   `json:"leader_epoch"`
	LeaderNodeEpoch int64   `json:"leader_node_epoch"`
	// LeaderLive is the revision of the leader's live key at its election, so that a fence ends the term for good.
	LeaderLive int64   `json:"leader_live"`
	Recovering bool    `json:"recovering,omitzero"`
	Damaged    []int32 `json:"damaged,omitempty"`
	LackIDs    []int32 `json:"lack_ids,omitempty"` // see Partition.LacksIDs
	// Compared says that only comparisons of several ISR members have made the partition Recovering.
	Compared bool `json:"compared,omitzero"`
	// Proofs has the Lineage of each proven ISR member.
	Proofs    []int64    `json:"proofs,omitempty"`
	History   History    `json:"history,omitzero"`
	Ahead     *int32     `json:"ahead,omitzero"` // see Partition.Ahead
	Overrides []override `json:"overrides,omitempty"`
	Lost      []Loss     `json:"lost,omitempty"`
	Missing   []int32    `json:"missing,omitempty"` // see Partition.Missing
	// Origin is the replicas before a reassignment, and empty unless one is under way.
	Origin   []int32        `json:"origin,omitempty"`
	Adding   []int32        `json:"adding,omitempty"`
	Removing []int32        `json:"removing,omitempty"`
	Unknown  jsontext.Value `json:",embed"` //nolint:staticcheck // an option of this JSON library that it does not know
}

type topicRecord struct {
	ID         string `json:"id"`
	Partitions int32  `json:"partitions"`
	State      string `json:"state"`
	Internal   bool   `json:"internal"`
}

// encode cannot fail: records hold numbers, strings, and unknown members that were decoded under the same options.
func encode(record any) []byte {
	b, err := json.Marshal(record, jsontext.AllowInvalidUTF8(true))
	check.That(err == nil, "cluster: a record cannot be encoded")
	return b
}

func decodePart(value []byte) (r partRecord, err error) {
	if err := json.Unmarshal(value, &r); err != nil {
		return r, err
	}

	switch {
	case len(r.Replicas) == 0 || !distinct(r.Replicas) || slices.Min(r.Replicas) < 0:
		return r, fmt.Errorf("replicas %v", r.Replicas)
	case !distinct(r.ISR) || len(among(r.Replicas, r.ISR)) != len(r.ISR):
		return r, fmt.Errorf("ISR %v of replicas %v", r.ISR, r.Replicas)
	case r.Leader != NoNode && !slices.Contains(r.ISR, r.Leader):
		return r, fmt.Errorf("leader %d outside the ISR %v", r.Leader, r.ISR)
	case r.Floor < 1 || r.LeaderEpoch < 0:
		return r, errors.New("floor or leader epoch out of range")
	case !r.movesSoundly():
		return r, fmt.Errorf("replicas %v: from %v, adding %v, removing %v", r.Replicas, r.Origin, r.Adding, r.Removing)
	}
	return r, nil
}

func decodeTopic(value []byte) (r topicRecord, id [16]byte, err error) {
	if err := json.Unmarshal(value, &r); err != nil {
		return r, id, err
	}

	id, ok := parseID(r.ID)
	if !ok || r.Partitions < 1 || r.Partitions > partitionsMax {
		return r, id, fmt.Errorf("id %q with %d partitions", r.ID, r.Partitions)
	}
	return r, id, nil
}

func nodeKey(prefix string, id int32) string { return prefix + strconv.Itoa(int(id)) }

func formatID(id [16]byte) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

func parseID(s string) (id [16]byte, ok bool) {
	b, err := base64.RawURLEncoding.DecodeString(s)
	if err != nil || len(b) != len(id) {
		return id, false
	}
	return [16]byte(b), formatID([16]byte(b)) == s
}

// formatTP is what follows the prefix in a part or gone key.
func formatTP(tp TP) string { return formatID(tp.Topic) + "/" + strconv.Itoa(int(tp.Partition)) }

func parseTP(s string) (tp TP, ok bool) {
	id, number, _ := strings.Cut(s, "/")
	tp.Topic, ok = parseID(id)
	if ok {
		tp.Partition, ok = parseNumber(number)
	}
	return tp, ok
}

// parseNumber accepts only the one spelling that this package writes.
func parseNumber(s string) (int32, bool) {
	n, err := strconv.ParseInt(s, 10, 32)
	return int32(n), err == nil && n >= 0 && strconv.Itoa(int(n)) == s
}

func partKey(tp TP) string { return partPrefix + formatTP(tp) }

func goneKey(topic [16]byte, shard int32) string {
	return gonePrefix + formatTP(TP{Topic: topic, Partition: shard})
}

// among returns a new list of the ids that are also in set.
func among(ids, set []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return !slices.Contains(set, id) })
}

// except returns a new list without one id.
func except(ids []int32, id int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(other int32) bool { return other == id })
}

// without returns the ids that are not in set, or nil.
func without(ids, set []int32) (rest []int32) {
	for _, id := range ids {
		if !slices.Contains(set, id) {
			rest = append(rest, id)
		}
	}
	return rest
}

// including returns a list that has id; ids is not written to.
func including(ids []int32, id int32) []int32 {
	if slices.Contains(ids, id) {
		return ids
	}
	return append(slices.Clip(ids), id)
}

func distinct(ids []int32) bool {
	for i, id := range ids {
		if slices.Contains(ids[:i], id) {
			return false
		}
	}
	return true
}
