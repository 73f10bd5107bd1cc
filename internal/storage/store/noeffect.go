package store

import (
	"maps"
	"slices"
	"strings"
)

// How the description of a setting begins if it never acts, and if it acts only on a cluster.
const (
	noEffectPrefix = "No effect"
	clusterPrefix  = "On a cluster:"
)

// Acts reports whether the setting has an effect on a cluster node, or else on a single node.
func (s Setting) Acts(clustered bool) bool { return acts(s.Doc, clustered) }

func acts(doc string, clustered bool) bool {
	return !strings.HasPrefix(doc, noEffectPrefix) && (clustered || !strings.HasPrefix(doc, clusterPrefix))
}

// warnNoEffect gives one notice that names the settings which a topic has just been given and which do nothing here.
func (s *Store) warnNoEffect(topic string, old, set map[string]string) {
	var ignored []string
	for _, name := range slices.Sorted(maps.Keys(set)) {
		r := rules[name]
		was, had := old[name]
		unchanged := had && was == set[name]
		if r == nil || unchanged || acts(r.doc, s.cl != nil) {
			continue
		}
		if strings.HasPrefix(name, "flush.") && !s.c.Written {
			continue // every acknowledged batch is flushed, which is all that the setting can ask for
		}

		if v, err := r.parse(name, set[name]); err == nil && v.text != r.def {
			_, why, _ := strings.Cut(strings.TrimSuffix(r.doc, "."), ": ")
			if acts(r.doc, true) {
				why = "a single node has no followers and no election"
			}
			if r.typ != TypeList { // a list may be long
				name += "=" + v.text
			}
			ignored = append(ignored, name+": "+why)
		}
	}

	if len(ignored) > 0 {
		s.c.notice(Notice{Kind: NoticeNoEffect, TP: TP{Topic: topic}, Text: strings.Join(ignored, "; ")})
	}
}

// warnCodecDefault gives the same notice, once, for a default codec.
func (s *Store) warnCodecDefault(d TopicConfig) {
	const name = "compression.type"
	if codec := d.Value(name); codec != rules[name].def && !s.codecWarned.Swap(true) {
		s.warnNoEffect("", nil, map[string]string{name: codec})
	}
}
