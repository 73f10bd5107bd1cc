package store

import (
	"context"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"sekali/internal/base/retention"
	"sekali/internal/kraft"
	"sekali/meta"
)

// importOpsMax bounds one metadata transaction of an import.
const importOpsMax = 10_000

var forEver = strconv.FormatInt(math.MaxInt64, 10)

// importer decides the settings with which the topics of a Kafka directory enter the catalog. Where what Kafka would
// keep cannot be known, a topic gets settings that keep everything.
type importer struct {
	s         *Store
	k         *kraft.Metadata // nil: the directory has none
	repaired  bool            // the directory has served here, so Kafka's metadata is out of date
	compacted map[string]bool // topics that Kafka's cleaner has worked on
	policy    bool            // a default cleanup policy is known
}

// importCatalog stores the topics found, with their settings and those of the broker. Each topic is written after
// everything that protects its records, so that a crash leaves none without; the next start writes the rest.
func (s *Store) importCatalog(state *meta.State, names []string, found map[string]record, k *kraft.Metadata) error {
	im := importer{s: s, k: k, repaired: hasServed(state, names), compacted: s.compactedTopics(),
		policy: states(s.c.Topic.Set, "cleanup.policy")}

	var ops []meta.Op
	if !im.repaired && !Adopted(state) {
		var err error
		if ops, err = im.brokers(); err != nil {
			return err
		}
	}
	if len(found) > 0 || !im.repaired {
		ops = append(ops, meta.Op{Key: adoptedKey, Value: []byte("1")})
	}

	if k != nil {
		for _, set := range k.Brokers {
			im.policy = im.policy || states(set, "cleanup.policy")
		}
	}

	for _, topic := range slices.Sorted(maps.Keys(found)) {
		rec := found[topic]
		if _, stored := state.Get(configPrefix + topic); !stored { // by a repair, or by an import that was cut short
			if set := im.topic(topic, rec); len(set) > 0 {
				ops = append(ops, meta.Op{Key: configPrefix + topic, Value: encodeSet(set)})
			}
		}
		rec.Imported = !im.repaired
		ops = append(ops, meta.Op{Key: topicPrefix + topic, Value: encodeRecord(rec)})
	}

	for chunk := range slices.Chunk(ops, importOpsMax) {
		if _, err := s.c.Meta.Txn(context.Background(), nil, chunk); err != nil {
			return fmt.Errorf("store: metadata: %w", err)
		}
	}
	return nil
}

// hasServed reports whether a directory without a format marker is one of ours, whose marker a repair has removed. An
// import sets the producer id counter last, and a repair keeps the damaged metadata as a ".cut" file.
func hasServed(state *meta.State, names []string) bool {
	_, counted := state.Get(pidKey)
	return counted || slices.ContainsFunc(names, func(name string) bool {
		return strings.HasPrefix(name, meta.LogName) && strings.Contains(name, ".cut")
	})
}

func (s *Store) compactedTopics() map[string]bool {
	cleaned, err := ReadOffsets(s.c.FS, s.c.Dir, CleanerFile)
	if err != nil {
		s.c.notice(Notice{Kind: NoticeCheckpoint, Path: path.Join(s.c.Dir, CleanerFile), Err: err})
	}
	topics := map[string]bool{}
	for at := range cleaned {
		topics[at.Topic] = true
	}
	return topics
}

func (im *importer) warn(kind NoticeKind, topic, text string) {
	im.s.c.notice(Notice{Kind: kind, TP: TP{Topic: topic}, Text: text})
}

// brokers hands ACLs and users to Config.Import, and returns the operations that store the run-time settings of all
// brokers, of this one and of groups.
func (im *importer) brokers() (ops []meta.Op, err error) {
	k := im.k
	if k == nil {
		im.warn(NoticeNotImported, "", "settings of topics, run-time settings of brokers, ACLs and SCRAM users: there is "+
			"no "+kraft.Topic+"-0 (Kafka used ZooKeeper or metadata.log.dir, or this follows a repair of lost metadata); "+
			"set what is missing before clients connect")
		return nil, nil
	}

	im.warnOfCopies()
	for _, feature := range slices.Sorted(maps.Keys(k.Unread)) {
		im.warn(NoticeNotImported, "", feature)
	}

	if take := im.s.c.Import; take != nil {
		if err := take(k); err != nil {
			return nil, err
		}
	} else if len(k.ACLs)+len(k.Users) > 0 {
		im.warn(NoticeNotImported, "", "ACLs and SCRAM users")
	}

	for _, node := range slices.Sorted(maps.Keys(k.Brokers)) {
		if set := im.broker(node); len(set) > 0 {
			ops = append(ops, meta.Op{Key: serverPrefix + node, Value: encodeSet(set)})
			// The logs are opened before the caller can apply this one, and would forget producers that Kafka knew.
			if ms, err := strconv.ParseUint(strings.TrimSpace(set["producer.id.expiration.ms"]), 10, 31); err == nil {
				im.s.Tune(im.s.c.Clean, time.Duration(ms)*time.Millisecond)
			}
		}
	}
	return append(ops, im.groups()...), nil
}

// namesPerNotice bounds the partitions that one notice names.
const namesPerNotice = 100

// checkCopies rejects a directory whose topics would be served without records that other brokers have acknowledged. A
// topic of which the broker had no partition is not served at all.
func checkCopies(copies kraft.Copies, found map[string]record) error {
	lacking := slices.Clone(copies.Behind)
	for _, name := range copies.Absent {
		topic, _, _ := parseDir(name)
		if _, served := found[topic]; served {
			lacking = append(lacking, name)
		}
	}
	if len(lacking) == 0 {
		return nil
	}

	return fmt.Errorf("%w: this Kafka broker had no in-sync replica of %d partitions (%s); import the directory of the "+
		"broker that stopped last, or use sekali mirror. To go on without those records, set sekali.import.incomplete=true",
		ErrOutOfSync, len(lacking), strings.Join(lacking[:min(len(lacking), heldNamesMax)], ", "))
}

// warnOfCopies names the partitions of which another broker may have acknowledged records that this directory lacks.
func (im *importer) warnOfCopies() {
	copies := im.k.Copies()
	for names := range slices.Chunk(copies.Behind, namesPerNotice) {
		im.warn(NoticeNotImported, "", "acknowledged records may be missing, because this broker was outside the ISR of "+
			strings.Join(names, ", ")+". Keep the other brokers' directories; unless producers had stopped by then, import "+
			"that of the broker that stopped last, before clients connect")
	}
	for names := range slices.Chunk(copies.Absent, namesPerNotice) {
		im.warn(NoticeNotImported, "", "all records are missing, because this broker had no replica of "+
			strings.Join(names, ", ")+". Keep the other brokers' directories")
	}
	if n := len(copies.InSync); n > 0 {
		im.warn(NoticeNotImported, "", fmt.Sprintf("anything that other brokers acknowledged after this one stopped or "+
			"lost contact: they have replicas of %d partitions that it last knew to be in sync", n))
	}
}

// keepValues are, by topic setting, the values under which it deletes nothing.
var keepValues = map[string]string{"cleanup.policy": "", "retention.ms": "-1", "retention.bytes": "-1",
	"min.compaction.lag.ms": forEver, "delete.retention.ms": forEver}

// broker returns the run-time settings of a node, "" of all nodes, that can be stored.
func (im *importer) broker(node string) map[string]string {
	scope := "all brokers"
	if node != "" {
		scope = "broker " + node
	}

	set := map[string]string{}
	var unusable []*rule
	for _, name := range slices.Sorted(maps.Keys(im.k.Brokers[node])) {
		value := im.k.Brokers[node][name]
		if node == "" && name == "min.insync.replicas" && value == "1" {
			// Kafka 4 stores its default. It means nothing on one node, and would let a cluster that grows from this
			// directory acknowledge on one copy.
			continue
		}

		_, err := ParseServer(map[string]string{name: value})
		def, isDefault := serverRules[name]
		// Only the strongest name of a default can be set at run time; versions of Kafka differ on the others.
		strongest := isDefault && def.r.server[0].name == name
		forImporter := !isDefault && im.s.c.Import != nil
		if err == nil && (strongest || forImporter) {
			set[name] = value
			im.warn(NoticeImported, "", name+"="+value+" for "+scope)
			continue
		}
		im.warn(NoticeNotImported, "", "the setting "+name+" for "+scope)
		if isDefault {
			unusable = append(unusable, def.r)
		}
	}

	// A default about retention that could not be taken over is set to keep everything: any other value is a guess.
	for _, r := range unusable {
		name := r.server[0].name
		if keep, ok := keepValues[r.name]; ok && !states(set, r.name) {
			set[name] = keep
			im.warn(NoticeKept, "", fmt.Sprintf("Kafka's value cannot be used: the run-time setting %s for %s is %q until "+
				"you change it", name, scope, keep))
		}
	}
	return set
}

// topic returns the settings that an imported topic is stored with.
func (im *importer) topic(name string, rec record) map[string]string {
	if rec.Internal {
		return map[string]string{"cleanup.policy": "compact"}
	}

	var inKafka map[string]string
	known := im.k != nil && im.k.Names[rec.id] == name
	if im.k != nil {
		inKafka = im.k.Sets[name]
	}
	set := im.s.vetSet(name, inKafka)
	if set == nil {
		set = map[string]string{}
	}
	im.s.warnNoEffect(name, nil, set)

	if strings.EqualFold(strings.TrimSpace(inKafka[tierSetting]), "true") {
		delete(set, tierSetting)
		im.warn(NoticeNotImported, name, "the segments in tiered storage: the topic begins with its first local record. "+
			"Remote storage is left as it is; copy older records from Kafka with a client")
	}

	unusable := slices.ContainsFunc(slices.Collect(maps.Keys(inKafka)), func(setting string) bool {
		_, taken := set[setting]
		return !taken && retention.Concerns(setting)
	})
	policy, own := set["cleanup.policy"]
	switch {
	case !known || im.repaired:
		compact := (im.compacted[name] && !own) || strings.Contains(policy, "compact")
		im.keepAll(name, set, compact, "its settings are not in this directory")
	case unusable:
		im.keepAll(name, set, strings.Contains(policy, "compact"), "one of its settings about retention cannot be used")
	case im.compacted[name] && !own && !im.policy:
		set["retention.ms"], set["retention.bytes"] = "-1", "-1"
		im.warn(NoticeKept, name, "Kafka has compacted the topic, but no setting given here says so: it gets "+
			"retention.ms=-1 and retention.bytes=-1 until you set its cleanup.policy and change those")
	}
	return set
}

// keepAll changes the settings of a topic so that it loses no record. A compacted one goes on requiring keys.
func (im *importer) keepAll(topic string, set map[string]string, compact bool, why string) {
	keep := retention.KeepAll()
	if compact {
		keep["cleanup.policy"] = "compact"
		keep["min.compaction.lag.ms"], keep["max.compaction.lag.ms"] = forEver, forEver
	}
	maps.Copy(set, keep)

	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(keep)) {
		pairs = append(pairs, name+"="+keep[name])
	}
	im.warn(NoticeKept, topic, why+": it gets "+strings.Join(pairs, ", ")+", and grows until you change those")
}
