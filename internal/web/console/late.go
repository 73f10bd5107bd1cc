package console

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"sekali/internal/health/diagnosis"
)

// lateNamed is how many late groups and queues the overview names.
const lateNamed = 5

// Late says that a group or a queue is far behind in one partition of a topic, stands still there, or has lost offsets
// there.
type Late struct {
	Group, Topic string
	Queue        bool
	Age          time.Duration
	Lost         int64
	Cause        diagnosis.Cause `json:",omitempty"` // if the group stands still
	Maybe        bool            `json:",omitempty"` // the group has never committed, so it may have finished the record
	Early        bool            `json:",omitempty"` // it stands still, but is not far behind yet
}

// lateIn sums up by group what the viewer may see. The worst comes first.
func (v *visit) lateIn(reports []*Report) []Late {
	sees, byGroup := v.topicFilter(), map[string]Late{}
	for _, r := range reports {
		lost := map[string]int64{}
		for _, l := range r.Late {
			if !sees(l.Topic) || !v.seesGroup(l.Group) {
				continue
			}

			// A former coordinator still shows the losses that its successor has counted again.
			lost[l.Group] += l.Lost
			l.Lost = max(lost[l.Group], byGroup[l.Group].Lost)
			if before, seen := byGroup[l.Group]; seen {
				l.Early = l.Early && before.Early
			}
			l.Cause = cmp.Or(l.Cause, byGroup[l.Group].Cause)
			l.Age = max(l.Age, byGroup[l.Group].Age)
			byGroup[l.Group] = l
		}
	}

	return slices.SortedFunc(maps.Values(byGroup), func(a, b Late) int {
		return cmp.Or(cmp.Compare(b.Lost, a.Lost), cmp.Compare(b.Age, a.Age), cmp.Compare(a.Group, b.Group))
	})
}

func (l Late) trouble() string {
	if l.Cause == diagnosis.BeyondEnd {
		return "has an offset beyond the end of the log"
	}

	text := "is behind: a record has waited " + span(l.Age)
	if l.Maybe && l.Age == 0 {
		text = "may be behind: it has no offset in a partition with records"
	} else if l.Maybe {
		text = "may be behind: it has never committed, and a record came " + span(l.Age) + " ago"
	}

	if title := l.Cause.Title(); title != "" && l.Cause != diagnosis.NoOffset {
		text += "; " + strings.ToLower(title)
	}
	return text
}

// mayBeResting reports whether the group may be that of a job which runs now and then.
func (l Late) mayBeResting() bool { return l.Early && l.Cause.MayBeHealthy() }

func (p *overviewPage) addLate(all []Late) {
	listed := len(all)
	all = slices.DeleteFunc(all, Late.mayBeResting)
	p.Resting = listed - len(all)

	for _, l := range all[:min(len(all), lateNamed)] {
		page := "group"
		if l.Queue {
			page = "queue"
		}

		if l.Lost > 0 {
			p.problem("bad", page, "group %.100q has lost %s that it had not read", l.Group, plural(l.Lost, "offset"))
		} else {
			p.problem("warn", page, "%s %.100q %s", page, l.Group, l.trouble())
		}
		p.Problems[len(p.Problems)-1].Link += "?id=" + url.QueryEscape(l.Group)
	}

	if len(all) > lateNamed {
		p.problem("warn", "groups", "further groups or queues are behind or have lost records: %d", len(all)-lateNamed)
	}
}
