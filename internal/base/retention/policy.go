package retention

import (
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Keys of the metadata.
const (
	PolicyKey   = "policy"   // the Policy in force, as JSON
	RestoredKey = "restored" // there from a restore until the first start
)

// Setting is a broker setting that decides how long a record, an id or a position is kept.
type Setting struct {
	Name  string
	Topic string // the topic setting whose default it gives, if any
	Goes  string // what a value that keeps less gives up

	order order
}

// order is how the values of a setting compare.
type order int

const (
	amount  order = iota // a larger number keeps more, and a negative one keeps everything
	actions              // a list of ways to delete; a part of it keeps more
	enabler              // false keeps more
)

// Settings are all the settings of a Policy.
var Settings = []Setting{
	{"log.retention.ms", "retention.ms", "older records are deleted", amount},
	{"log.retention.bytes", "retention.bytes", "the oldest records of larger partitions are deleted", amount},
	{"log.cleanup.policy", "cleanup.policy", "records are deleted or compacted that were not", actions},
	{"log.cleaner.delete.retention.ms", "delete.retention.ms", "compaction drops tombstones and markers sooner", amount},
	{"log.cleaner.min.compaction.lag.ms", "min.compaction.lag.ms", "compaction drops newer records", amount},
	{"log.cleaner.enable", "", "compaction drops all but the newest record of each key", enabler},
	{"unclean.leader.election.enable", "unclean.leader.election.enable",
		"a replica may lead that lacks acknowledged records", enabler},
	{"offsets.retention.minutes", "", "the offsets of groups without members expire sooner", amount},
	{"transactional.id.expiration.ms", "", "unused transactional ids are forgotten sooner", amount},
	{"producer.id.expiration.ms", "", "idle producers are forgotten sooner, and their retries stored again", amount},
	{"sekali.producers.max", "", "idle producers are forgotten sooner, and their retries stored again", amount},
	{"sekali.tier.delete.delay.ms", "", "unneeded objects and old backups leave the bucket sooner", amount},
	{"group.share.delivery.count.limit", "", "queues give a record up after fewer deliveries", amount},
	{"group.share.min.delivery.count.limit", "", "queues may give a record up after fewer deliveries", amount},
	{"group.share.max.delivery.count.limit", "", "queues may give a record up after fewer deliveries", amount},
}

// Named finds one of Settings.
func Named(name string) (Setting, bool) {
	i := slices.IndexFunc(Settings, func(s Setting) bool { return s.Name == name })
	if i < 0 {
		return Setting{}, false
	}
	return Settings[i], true
}

// KeepsLess reports whether value a gives up something that b keeps. With cleanup policies both directions can hold.
func (s Setting) KeepsLess(a, b string) bool {
	switch s.order {
	case actions:
		return len(shared(a, b)) < len(shared(a, a))
	case enabler:
		return strings.EqualFold(a, "true") && !strings.EqualFold(b, "true")
	}
	return amountOf(a) < amountOf(b)
}

// Same reports whether two values keep the same.
func (s Setting) Same(a, b string) bool { return !s.KeepsLess(a, b) && !s.KeepsLess(b, a) }

// most returns a value that keeps all that a and b keep.
func (s Setting) most(a, b string) string {
	switch {
	case !s.KeepsLess(a, b):
		return a
	case !s.KeepsLess(b, a):
		return b
	}
	return strings.Join(shared(a, b), ",")
}

// amountOf takes what it cannot read for no limit.
func amountOf(value string) int64 {
	if n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64); err == nil && n >= 0 {
		return n
	}
	return math.MaxInt64
}

// shared returns the elements of list a that b has too.
func shared(a, b string) []string {
	split := func(list string) []string {
		return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
	}
	return slices.DeleteFunc(split(a), func(e string) bool { return !slices.Contains(split(b), e) })
}

// Policy is the values of Settings, by name. The one in force is recorded with the metadata, so that it outlives a
// node's settings file and goes into backups. Changes made at run time, and a topic's own settings, lie over it.
type Policy map[string]string

// Unknown stands for the policy of data whose own was not recorded. It lets no record or offset expire.
func Unknown() Policy {
	return Policy{
		"log.retention.ms": "-1", "log.cleaner.enable": "false", "offsets.retention.minutes": strconv.Itoa(math.MaxInt32),
	}
}

// Decode reads the value of PolicyKey. What cannot be read is Unknown.
func Decode(value []byte) (p Policy) {
	if json.Unmarshal(value, &p) != nil {
		return Unknown()
	}
	return p
}

// Wish is the policy that the settings of one node ask for. A node that has told nothing has no Values.
type Wish struct {
	Node   int32
	Values Policy
	Named  []string // the settings whose values are not mere defaults
}

// Most returns the value that keeps all that any node asks to keep; false: no node has told its value.
func (s Setting) Most(wishes []Wish) (value string, ok bool) {
	for _, w := range wishes {
		if v, told := w.Values[s.Name]; told && ok {
			value = s.most(value, v)
		} else if told {
			value, ok = v, true
		}
	}
	return value, ok
}

// Decide returns the policy in force, given the recorded one and the wishes of all nodes. One node is enough to keep
// more. To keep less, every node must name the same value: a default that returns, or the file of one node, is more
// often a mistake than an order.
func Decide(recorded Policy, wishes []Wish) Policy {
	next := Policy{}
	maps.Copy(next, recorded) // it may have the settings of a later release
	for _, s := range Settings {
		most, ok := s.Most(wishes)
		was, had := recorded[s.Name]

		// A value counts as an order if every node names the setting, and with that value.
		ordered := !slices.ContainsFunc(wishes, func(w Wish) bool {
			return !slices.Contains(w.Named, s.Name) || !s.Same(w.Values[s.Name], most)
		})
		if ok && (!had || ordered) {
			next[s.Name] = most
			continue
		}

		// A cleanup policy that keeps other records than the recorded one does not keep more, so the recorded one stays.
		for _, w := range wishes {
			if v, told := w.Values[s.Name]; told && s.KeepsLess(was, v) && !s.KeepsLess(v, was) {
				was = v
				next[s.Name] = v
			}
		}
	}
	return next
}
