package console

import (
	"cmp"
	"fmt"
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
	Maybe        bool            `json:",omitempty"` // it is unknown whether a record waits
	Early        bool            `json:",omitempty"` // it is no warning, since a sound program can look like this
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
				l.Early, l.Maybe = l.Early && before.Early, l.Maybe && before.Maybe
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
	switch {
	case l.Maybe && l.Age > 0:
		text = "may be behind: it has never committed, and a record came " + span(l.Age) + " ago"
	case l.Maybe && l.Cause == diagnosis.Unknown:
		return "may be behind: it is unknown whether records wait"
	case l.Maybe && l.Cause == diagnosis.NoOffset:
		text = "may be behind: it has no offset in a partition with records"
	case l.Maybe:
		text = "may be behind"
	}

	d := diagnosis.Diagnosis{Cause: l.Cause, Stall: diagnosis.Stall{Queue: l.Queue}}
	if title := d.Title(); title != "" && l.Cause != diagnosis.NoOffset {
		text += "; " + strings.ToLower(title)
	}
	return text
}

func (l Late) problem() problem {
	page := "group"
	if l.Queue {
		page = "queue"
	}

	p := problem{Tone: "warn", Page: page, Link: "/console/" + page + "?id=" + url.QueryEscape(l.Group)}
	text := l.trouble()
	if l.Lost > 0 {
		p.Tone, text = "bad", "has lost "+plural(l.Lost, "offset")+" that it had not read"
	} else if l.Early {
		p.Tone = "info"
	}

	p.Text = fmt.Sprintf("%s %.100q %s", page, l.Group, text)
	return p
}

func (p *overviewPage) addLate(all []Late) {
	var warned, noted []problem
	for _, l := range all {
		if l.Early {
			noted = append(noted, l.problem())
		} else {
			warned = append(warned, l.problem())
		}
	}

	p.Noted = firstLate(noted, "info", "may be behind")
	for _, line := range firstLate(warned, "warn", "are behind or have lost records") {
		p.add(line)
	}
}

// firstLate replaces all but the first lines by their count.
func firstLate(all []problem, tone, state string) []problem {
	if len(all) <= lateNamed {
		return all
	}

	text := fmt.Sprintf("further groups or queues %s: %d", state, len(all)-lateNamed)
	return append(all[:lateNamed], problem{tone, text, "groups", "/console/groups"})
}
