package group

import (
	"encoding/binary"
	"maps"
	"slices"

	"sekali/internal/base/match"

	"github.com/cespare/xxhash/v2"
)

// topics are the topics any member wants, as far as they exist, by name.
func (d *draft) topics() []assignTopic {
	var all []assignTopic
	for _, name := range d.state.subscribed() {
		if id, partitions, ok := d.c.g.s.m.topics.Lookup(name); ok {
			all = append(all, assignTopic{name, id, partitions})
		}
	}
	return all
}

// topicsHash tells one set of topics from another; 0 is the empty set. Kafka computes it otherwise: a group that moves
// between the two raises its epoch once.
func topicsHash(topics []assignTopic) int64 {
	if len(topics) == 0 {
		return 0
	}
	var h xxhash.Digest
	h.Reset()
	var b []byte
	for _, t := range topics {
		b = append(b[:0], t.id[:]...)
		b = binary.BigEndian.AppendUint32(b, uint32(t.partitions))
		b = append(b, t.name...)
		b = append(b, 0)
		h.Write(b)
	}
	return int64(h.Sum64())
}

// dropRegexes forgets what nobody subscribes with any more.
func (d *draft) dropRegexes() {
	if len(d.state.regexes) == 0 {
		return
	}
	var unused []string
	for regex := range d.state.regexes {
		if d.state.tally.regexes[regex] == 0 {
			unused = append(unused, regex)
		}
	}
	slices.Sort(unused)
	for _, regex := range unused {
		d.do(regexChange{regex: regex})
	}
}

// resolveAll resolves every regular expression in use. It reports whether any changed.
func (d *draft) resolveAll(hasACLs bool) (changed bool) {
	d.c.rights.prune(d.state)
	for _, regex := range slices.Sorted(maps.Keys(d.state.tally.regexes)) {
		changed = d.resolve(regex, hasACLs) || changed
	}
	return changed
}

// resolve matches one regular expression with the topics there are that may be described and keeps the result, also one
// without a match. It reports whether the result is another one than before.
func (d *draft) resolve(regex string, hasACLs bool) (changed bool) {
	re, err := match.Whole(regex) // not kept: compiled, it may take a thousand times its text
	if err != nil {
		return false // only a log written by somebody else can hold it
	}
	var topics []string
	for _, name := range d.c.g.s.m.topics.Names() {
		if re.MatchString(name) && (!hasACLs || d.finds(regex, name)) {
			topics = append(topics, name)
		}
	}
	slices.Sort(topics)
	old := d.state.regexes[regex]
	if old != nil && slices.Equal(old.topics, topics) {
		return false
	}
	d.do(regexChange{regex, &resolvedRegex{topics: topics, at: d.c.g.s.wall()}})
	return true
}

// consumerTopicsChanged tells the consumer groups of the shard that topics were made, deleted or grown: their next
// heartbeat looks whether that concerns them.
func (s *shard) consumerTopicsChanged(changed []string) {
	for _, g := range s.groups {
		if g.classic != nil {
			g.classic.topicsChanged(changed)
			g.classic.endIfRecreated()
		}
		if g.consumer == nil || g.consumer.stale {
			continue
		}
		c := g.consumer
		c.stale = c.busy() || len(c.state.regexes) > 0 || slices.ContainsFunc(changed, c.subscribed)
	}
}
