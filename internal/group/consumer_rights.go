package group

import (
	"maps"
	"slices"
)

// memberRights has, by member id, the ConsumerIn.MayDescribe of the members that use a regular expression. It is not
// stored, so a member is missing until its first heartbeat at this coordinator. Without ACLs it is empty.
type memberRights map[string]func(topic string) bool

func (r *memberRights) note(m *consumerMember, may func(topic string) bool) {
	if m.regex == "" || may == nil {
		delete(*r, m.id)
		return
	}

	if *r == nil {
		*r = memberRights{}
	}
	(*r)[m.id] = may
}

// prune forgets the members that have left.
func (r *memberRights) prune(st *consumerState) {
	maps.DeleteFunc(*r, func(id string, _ func(string) bool) bool { return st.members[id] == nil })
}

// mayGet reports whether a member may be assigned a topic of its subscription.
func (r *memberRights) mayGet(m *consumerMember, topic string) bool {
	may := (*r)[m.id]
	return may == nil || slices.Contains(m.topics, topic) || may(topic)
}

// finds reports whether a member that uses a regular expression may describe a topic. A member whose rights are not
// known keeps what the expression has found before.
func (d *draft) finds(regex, topic string) bool {
	foundBefore := d.state.regexes[regex].has(topic)
	for id, m := range d.state.members {
		if m.regex != regex {
			continue
		}

		may := d.c.rights[id]
		if (may != nil && may(topic)) || (may == nil && foundBefore) {
			return true
		}
	}
	return false
}

// assignable reports whether any member may be assigned a topic to which the group subscribes.
func (d *draft) assignable(topic string) bool {
	if len(d.c.rights) == 0 || d.state.tally.topics[topic] > 0 {
		return true
	}

	for _, m := range d.state.members {
		if d.state.regexes[m.regex].has(topic) && d.c.rights.mayGet(m, topic) {
			return true
		}
	}
	return false
}

// has reports whether an expression has found a topic. One that is not resolved yet is nil.
func (r *resolvedRegex) has(topic string) bool { return r != nil && slices.Contains(r.topics, topic) }
