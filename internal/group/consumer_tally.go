package group

import "maps"

// tally holds the sums over the members of a consumerState that a heartbeat needs, so that it need not visit them all.
// A key whose count falls to zero is removed.
type tally struct {
	topics   map[string]int // members that subscribe to a topic by name
	regexes  map[string]int // members that subscribe with a regular expression
	stableAt map[int32]int  // members in memberStable, by their epoch
	items    int            // subscribed names and assigned, revoking and target partitions
	classic  int            // members that use the classic protocol
}

func newTally() tally {
	return tally{topics: map[string]int{}, regexes: map[string]int{}, stableAt: map[int32]int{}}
}

func (t tally) clone() tally {
	t.topics = maps.Clone(t.topics)
	t.regexes = maps.Clone(t.regexes)
	t.stableAt = maps.Clone(t.stableAt)
	return t
}

// setMember adds, replaces or, with nil, removes a member. Nothing else may write st.members.
func (st *consumerState) setMember(id string, m *consumerMember) {
	old := st.members[id]

	// Most changes keep the subscription, and then its topics need not be counted out and in again.
	subscription := old == nil || m == nil || !m.sameSubscription(old)
	if old != nil {
		st.tally.add(old, -1, subscription)
	}

	if m == nil {
		delete(st.members, id)
		return
	}
	st.tally.add(m, 1, subscription)
	st.members[id] = m
}

// add counts a member n times, with or without what it subscribes to.
func (t *tally) add(m *consumerMember, n int, subscription bool) {
	t.items += n * (len(m.topics) + len(m.assigned) + len(m.revoking) + len(m.classic.protocols))
	if m.isClassic() {
		t.classic += n
	}
	if m.state == memberStable {
		addCount(t.stableAt, m.epoch, n)
	}

	if !subscription {
		return
	}
	for _, name := range m.topics {
		addCount(t.topics, name, n)
	}
	if m.regex != "" {
		addCount(t.regexes, m.regex, n)
	}
}

func addCount[K comparable](counts map[K]int, key K, n int) {
	counts[key] += n
	if counts[key] == 0 {
		delete(counts, key)
	}
}
