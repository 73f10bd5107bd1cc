package group

import (
	"maps"
	"sync"
	"time"
)

// A member that subscribes by a pattern adds a new topic to its subscription only once it has heard of the topic. The
// records that arrive meanwhile are newer than the pattern, so the group's baseline must not count them as older.

// discoveryMax is how long a member may take to hear of a topic. Most refresh their metadata every five minutes.
const discoveryMax = 10 * time.Minute

// topicDates knows which topics were created lately. Any goroutine may call it.
type topicDates struct {
	mu      sync.Mutex
	ids     map[string][16]byte      // of all topics; nil before begin
	created map[string]time.Duration // monotonic
}

// begin takes the present topics for old ones.
func (d *topicDates) begin(topics Topics) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.ids, d.created = map[string][16]byte{}, map[string]time.Duration{}
	for _, name := range topics.Names() {
		d.ids[name], _, _ = topics.Lookup(name)
	}
}

// see takes in topics that were created, deleted or grown. It returns the created ones, with the age 0.
func (d *topicDates) see(topics Topics, changed []string, now time.Duration) map[string]time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ids == nil {
		return nil
	}

	ages := map[string]time.Duration{}
	maps.DeleteFunc(d.created, func(_ string, at time.Duration) bool { return now-at > discoveryMax })
	for _, name := range changed {
		if id, _, exists := topics.Lookup(name); !exists {
			delete(d.ids, name)
			delete(d.created, name)
		} else if id != d.ids[name] {
			d.ids[name], d.created[name], ages[name] = id, now, 0
		}
	}
	return ages
}

// ages returns how long ago the topics were created, as far as that is known.
func (d *topicDates) ages(now time.Duration) map[string]time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()

	ages := map[string]time.Duration{}
	for name, at := range d.created {
		ages[name] = now - at
	}
	return ages
}

// createdSince reports whether a topic was created after a monotonic time, and within discoveryMax.
func (d *topicDates) createdSince(topic string, since, now time.Duration) bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	at, lately := d.created[topic]
	return lately && at > since && now-at <= discoveryMax
}

// noteMember gives the group a baseline in the topics of a member that joins, or whose subscription has changed.
func (g *group) noteMember(topics []string, isNew bool) {
	s := g.s
	if isNew {
		g.baselines.lastJoin = s.now()
	}

	discovered := map[string]*Baseline{}
	for _, name := range topics {
		if g.baselines.byTopic[name] == nil && s.m.topicDates.createdSince(name, g.baselines.lastJoin, s.now()) {
			discovered[name] = &Baseline{TimeMs: s.wall()}
		}
	}

	g.storeBaselines(discovered)
	g.noteSubscription(topics)
}
