package store

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"sekali/internal/base/retention"
	"sekali/internal/base/shell"
	"sekali/internal/feature"
	"sekali/internal/protect"
	"sekali/meta"
)

// This file keeps the floors of protected topics, which package protect explains.
//
// 0.5.0 knows no floors. It copies the defaults into a protected topic's own settings, and so does a cluster below the
// level of feature.Floors. Nothing marks such a *copy*. So a floor is also stored for a value that a user has set, and
// an own value without one counts as a copy if it equals a default that the node has had. A copy rises with the default
// where it is, which 0.5.0 understands too: an upgrade alone does not rule out a downgrade.

// hasFloors reports whether floors may be stored apart from a topic's own settings.
func (s *Store) hasFloors() bool {
	state, _ := s.State()
	return s.cl == nil || allows(state, feature.Floors)
}

// stored returns what the metadata holds for a topic with this configuration.
func (c TopicConfig) stored() map[string]string { return protect.Join(c.Set, c.floors) }

// floored lists the settings by whose defaults the topic could keep less.
func (c *TopicConfig) floored() []string {
	return slices.DeleteFunc(protect.Guarded(c.canonical), func(name string) bool { return len(rules[name].server) == 0 })
}

// over returns defaults that keep all that the floors keep. A configuration that is parsed over them has those floors.
func (c TopicConfig) over(floors map[string]string) TopicConfig {
	if len(floors) == 0 {
		return c
	}
	if c.base == nil {
		c = builtin
	}

	c.base, c.floors = maps.Clone(c.base), floors
	for name, floor := range floors {
		r := rules[name]
		if r == nil {
			continue
		}

		v, err := r.parse(name, protect.Most(name, c.base[name], floor))
		if err != nil {
			continue
		}

		c.base[name] = v.text
		if r.apply != nil {
			r.apply(&c, v)
		}
	}
	return c
}

// recordFloors makes the values in force the floors of a protected topic, or without apart its own settings. before is
// nil for a new topic.
func (c *TopicConfig) recordFloors(apart bool, before *TopicConfig) {
	own, floors := protect.Join(c.Set, nil), map[string]string{}
	for _, name := range c.floored() {
		value, isOwn := c.Set[name]
		staysACopy := isOwn && before != nil && before.mayBeCopy(name) && before.Set[name] == value
		switch {
		case apart && !staysACopy:
			floors[name] = c.canonical(name)
		case !isOwn:
			own[name] = c.canonical(name)
		}
	}
	c.Set, c.floors = own, floors
}

// mayBeCopy reports whether a value of the topic's own may be a default that its protection has copied.
func (c *TopicConfig) mayBeCopy(name string) bool {
	_, isOwn := c.Set[name]
	_, hasFloor := c.floors[name]
	return isOwn && !hasFloor && protect.On(c.Set)
}

// floorsAfter returns the floors under the own settings that a request asks for.
func (c *TopicConfig) floorsAfter(asked map[string]string, apart bool) map[string]string {
	if !protect.On(c.Set) && !protect.On(asked) {
		return nil
	}

	floors := map[string]string{}
	for _, name := range c.floored() {
		// A user's value leaves no floor, so that a request to unset it is rejected if the default keeps less. A copy does
		// leave one, or else it could never be unset once the default has fallen.
		_, isOwn := c.Set[name]
		if !isOwn || (apart && c.mayBeCopy(name)) {
			floors[name] = c.canonical(name)
		}
	}
	return floors
}

// ownFloors ends the floors of a topic whose protection is lifted. Those that keep more than the defaults become its
// own settings, so that lifting by itself deletes nothing.
func (c *TopicConfig) ownFloors(defaults TopicConfig) {
	for name := range c.floors {
		if _, isOwn := c.Set[name]; !isOwn && c.canonical(name) != defaults.canonical(name) {
			c.Set[name] = c.canonical(name)
		}
	}
	c.floors = nil
}

// pastDefaults are the values that the defaults of topic settings are known to have had; under Store.mu.
type pastDefaults map[[2]string]bool

// newPastDefaults begins with the recorded policy, which is that of the previous run.
func newPastDefaults(state *meta.State) pastDefaults {
	// The built-in retention of 0.5.0 is the likeliest copy if that release has already had another default.
	past := pastDefaults{{"retention.ms", retention.KafkaDefaultMs}: true}

	if it, ok := state.Get(retention.PolicyKey); ok {
		policy := retention.Decode(it.Value)
		for _, s := range retention.Settings {
			if value, ok := policy[s.Name]; ok && s.Topic != "" {
				past[[2]string{s.Topic, value}] = true
			}
		}
	}
	return past
}

func (p pastDefaults) add(defaults TopicConfig) {
	for name := range rules {
		p[[2]string{name, defaults.Value(name)}] = true
	}
}

// resolve is ParseTopic for what is stored. It raises the floors and the copies of a protected topic to the defaults.
func (p pastDefaults) resolve(stored map[string]string, defaults TopicConfig) TopicConfig {
	// vetSet has left only what parses. Compaction lags may still contradict the defaults: both then hold.
	own, floors := protect.Split(stored)
	c, _ := ParseTopic(own, defaults.over(floors))
	if !protect.On(own) {
		return c
	}

	were := map[string]string{}
	for _, name := range c.floored() {
		if value := c.canonical(name); c.mayBeCopy(name) && p[[2]string{name, value}] {
			own[name] = protect.Most(name, value, defaults.canonical(name))
			if own[name] != value {
				were[name] = value
			}
		}
	}

	c, _ = ParseTopic(own, defaults.over(floors))
	c.recordFloors(len(floors) > 0, new(c))
	c.floorsRose = !maps.Equal(c.stored(), stored)
	c.copiesWere = were
	return c
}

// RecordFloors stores that protected topics have followed a default that keeps more, so that they do not follow it
// back. Call it again and again, since a full disk or a lost quorum can make it fail, and before a default may fall. It
// does no I/O if nothing is due.
func (s *Store) RecordFloors(ctx context.Context) error {
	var topics []*Topic
	var edits []Edit
	for id, t := range s.cat.Load().ByID {
		if t.Config.floorsRose {
			topics = append(topics, t)
			edits = append(edits, editFloors(id))
		}
	}

	var failed error
	for i, err := range s.Apply(ctx, false, edits...) {
		if err != nil {
			failed = fmt.Errorf("store: record what protected topics keep: %w", err)
			continue
		}
		s.tellRisenCopies(topics[i])
	}
	return failed
}

// tellRisenCopies names the own values of a topic that were raised as copies, since a user may have set them.
func (s *Store) tellRisenCopies(t *Topic) {
	for _, name := range slices.Sorted(maps.Keys(t.Config.copiesWere)) {
		was := t.Config.copiesWere[name]
		set := func(setting string) string { return shell.Command("sekali topic alter", t.Name, "--set", setting) }
		text := fmt.Sprintf("its own %s was raised from %s to the default, %s; if you had chosen %[2]s, run: %[4]s; "+
			"%[5]s; %[6]s; the last rules out going back to 0.5.0", name, was, t.Config.canonical(name),
			set("sekali.protected=false"), set(name+"="+was), set("sekali.protected=true"))
		s.c.notice(Notice{Kind: NoticeProtected, TP: TP{Topic: t.Name}, Text: text})
	}
}

func editFloors(id TopicID) Edit {
	return Edit{func(d *draft) (p planned, _ error) {
		t := d.s.cat.Load().ByID[id]
		if t == nil || !t.Config.floorsRose { // another node was first
			return p, nil
		}

		key := configPrefix + t.Name
		p.conds = []meta.Cond{asRead(d.state, topicPrefix+t.Name), asRead(d.state, key)}
		p.ops = []meta.Op{setOp(key, t.Config.stored())}
		return p, nil
	}}
}

// warnOfCopies names, at each start, the protected topics with a retention that is shorter than the default, and of
// which nothing tells whether a user has set it.
func (s *Store) warnOfCopies() {
	const name = "retention.ms"

	longer := s.Defaults().canonical(name)
	for _, t := range s.cat.Load().ByName {
		own := t.Config.canonical(name)
		if t.Config.Delete && t.Config.mayBeCopy(name) && protect.Most(name, own, longer) != own {
			s.c.notice(Notice{Kind: NoticeProtected, TP: TP{Topic: t.Name}, Text: fmt.Sprintf("its own %s=%s may be a "+
				"default that its protection has copied; to follow the present one, %s, run: %s; that rules out going "+
				"back to 0.5.0", name, own, longer, shell.Command("sekali topic alter", t.Name, "--unset", name))})
		}
	}
}
