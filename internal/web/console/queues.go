package console

import (
	"net/url"
	"strings"

	"sekali/auth"
)

// queuesNamed is how many queues the overview names.
const queuesNamed = 5

func (b *Backlog) add(p *Backlog) {
	*b = Backlog{b.Done + p.Done, b.Locked + p.Locked, b.Claimed + p.Claimed, b.Dead + p.Dead, b.Delayed + p.Delayed,
		b.Parked + p.Parked, b.Letters + p.Letters, b.Dropped + p.Dropped, max(b.Oldest, p.Oldest)}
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

// queuePanel is what a queue's page has beside that of a group.
type queuePanel struct {
	Letters  string // where they go; empty if that is unknown or hidden
	Commands []command
}

func (v *visit) queuePanel(r *groupRow) queuePanel {
	var p queuePanel
	if r.HasSettings && v.may(auth.DescribeConfigs, auth.Group, r.ID) {
		if p.Letters = "in " + r.LetterTopic; r.LetterTopic == "" {
			p.Letters = "no dead-letter topic"
		}
	}
	name := shellWord(r.ID)
	if strings.HasPrefix(r.ID, "-") { // only then, since no --execute can follow it
		name = "-- " + name
	}
	offer := func(records int64, label, verb string) {
		if records > 0 && !strings.Contains(r.ID, "\x00") { // a shell would cut the name there
			p.Commands = append(p.Commands,
				command{label, "sekali queue " + verb + " -b " + shellWord(v.cfg.Bootstrap) + " " + name})
		}
	}
	offer(r.Sum.Dead, "Dead records wait for their letters to be written. To see why", "describe")
	offer(r.Sum.Parked+r.Sum.Letters, "To see the reasons, and plan a redrive", "redrive")
	return p
}

// addQueues names the queues that have given records up.
func (p *overviewPage) addQueues(v *visit, groups []Group) {
	sees, found := v.topicFilter(), 0
	for _, g := range groups {
		failures := newGroupRow(g, nil, sees).Sum.Failures()
		if len(failures) == 0 || !v.seesGroup(g.ID) {
			continue
		}
		if found++; found <= queuesNamed {
			var texts []string
			for _, f := range failures {
				texts = append(texts, f.Text)
			}
			p.problem("warn", "queue", "queue %.100q has %s", g.ID, strings.Join(texts, " and "))
			p.Problems[len(p.Problems)-1].Link = "/console/group?id=" + url.QueryEscape(g.ID)
		}
	}
	if found > queuesNamed {
		p.problem("warn", "groups", "records were given up in %s", plural(found-queuesNamed, "more queue"))
	}
}
