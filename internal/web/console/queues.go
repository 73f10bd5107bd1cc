package console

import (
	"net/url"
	"strings"
)

// queuesNamed is how many queues the overview names.
const queuesNamed = 5

func (b *Backlog) add(p *Backlog) {
	*b = Backlog{b.Done + p.Done, b.Locked + p.Locked, b.Claimed + p.Claimed, b.Dead + p.Dead, b.Delayed + p.Delayed,
		b.Parked + p.Parked, b.Held + p.Held, b.Letters + p.Letters, b.Dropped + p.Dropped, max(b.Oldest, p.Oldest)}
}

// Failures names the records that a queue has given up.
func (b Backlog) Failures() (all []badge) {
	note := func(n int64, tone, text string) {
		if n > 0 {
			all = append(all, badge{tone, plural(int(n), text)})
		}
	}
	note(b.Dropped, "bad", "dropped record")
	note(b.Parked, "warn", "parked record")
	note(b.Letters, "warn", "dead letter")
	return all
}

// queueBadge is the state of a queue. Its group's state would call it empty while it is full and has no workers.
func (r groupRow) queueBadge() badge {
	switch {
	case r.Paused:
		return badge{"warn", "Paused"}
	case r.Size > 0:
		return badge{r.tone("good"), "Running"}
	}
	return badge{r.tone(""), "No workers"}
}

func (v *visit) queues() (any, *failure) {
	return v.listGroups(Query{Queues: true, Unread: true, Logs: true}, true), nil
}

// addQueues names the queues that are paused, or have given records up.
func (p *overviewPage) addQueues(v *visit, groups []Group) {
	sees, found := v.topicFilter(), 0
	for _, g := range groups {
		trouble := newGroupRow(g, nil, sees).trouble()
		if trouble == "" || !v.seesGroup(g.ID) {
			continue
		}

		found++
		if found <= queuesNamed {
			p.problem("warn", "queue", "queue %.100q %s", g.ID, trouble)
			p.Problems[len(p.Problems)-1].Link = "/console/queue?id=" + url.QueryEscape(g.ID)
		}
	}

	if found > queuesNamed {
		p.problem("warn", "queues", "the same goes for %s", plural(found-queuesNamed, "more queue"))
	}
}

// trouble is the rest of a sentence about a queue, or empty.
func (r groupRow) trouble() string {
	var failures, all []string
	for _, f := range r.Sum.Failures() {
		failures = append(failures, f.Text)
	}

	if r.Paused {
		all = append(all, "is paused")
	}
	if len(failures) > 0 {
		all = append(all, "has "+strings.Join(failures, " and "))
	}
	return strings.Join(all, " and ")
}
