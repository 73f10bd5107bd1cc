package console

import (
	"context"
	"maps"
	"slices"
	"strings"

	"sekali/internal/access/auth"
	"sekali/internal/base/shell"
	"sekali/internal/clock"
	"sekali/internal/front/queueadmin"
)

// QueueSource reads what no single node knows of a queue. It applies no ACL.
type QueueSource interface {
	Describe(ctx context.Context, queue string) (*queueadmin.Queue, error)
	// Letters may read the whole dead-letter topic.
	Letters(ctx context.Context, queue string, limit int) (*queueadmin.Plan, error)
}

// queuePage is the page of a group that is a queue.
type queuePage struct {
	Row         groupRow
	Partitions  *list[offsetRow]
	Members     *list[Member]
	SeesConfig  bool // the viewer may see the settings, and with them the dead-letter topic
	Settings    []Setting
	Keys        *list[keyRow] // nil unless the queue is ordered
	KeysProblem string
	Letters     lettersPanel
	Commands    []command
	Resume      string // the command, if the queue is paused
}

// keyRow is a key whose records wait for an earlier one.
type keyRow struct {
	queueadmin.WaitingKey
	Shown *Field // nil if the viewer may not see the key
	Reads bool   // the viewer may open the record
}

var holderBadges = map[string]badge{
	"available": {"", "waits for a worker"},
	"locked":    {"good", "with a worker"},
	"claimed":   {"good", "being committed"},
	"delayed":   {"info", "delayed"},
	"parked":    {"warn", "parked"},
	"letter":    {"warn", "dead letter"},
	"dead":      {"bad", "waits for its dead letter"},
}

// Badge is the state of the record that the others wait for.
func (r keyRow) Badge() badge {
	if b, known := holderBadges[r.State]; known {
		return b
	}
	return badge{"", r.State}
}

func (v *visit) queuePage(row groupRow, partitions []offsetRow) *queuePage {
	v.menu = "Queues"
	p := &queuePage{Row: row, Partitions: paged(v, "partitions", partitions), Members: paged(v, "members", row.Members)}

	p.SeesConfig = row.HasSettings && v.may(auth.DescribeConfigs, auth.Group, row.ID)
	if p.SeesConfig {
		for _, name := range slices.Sorted(maps.Keys(row.Settings)) {
			p.Settings = append(p.Settings, Setting{name, row.Settings[name], true})
		}
	}

	if row.Ordered && v.cfg.Queues != nil {
		p.addKeys(v)
	}
	if row.Sum.Letters+row.Sum.Parked > 0 && v.cfg.Queues != nil {
		p.Letters = v.letters(&row)
	}
	p.addCommands(v)
	return p
}

func (p *queuePage) addKeys(v *visit) {
	ctx, cancel := clock.WithTimeout(v.ctx, v.cfg.Clock, nodeWait)
	defer cancel()

	q, err := v.cfg.Queues.Describe(ctx, p.Row.ID)
	if err != nil {
		p.KeysProblem = "The keys cannot be read now. `sekali queue describe` tells why."
		return
	}

	var rows []keyRow
	sees := v.topicFilter()
	for _, k := range q.WaitingKeys {
		if !sees(k.Topic) {
			continue
		}

		row := keyRow{WaitingKey: k, Reads: v.may(auth.Read, auth.Topic, k.Topic)}
		if row.Reads && v.private && k.Key != nil {
			row.Shown = &Field{k.Key[:min(len(k.Key), shownMax)], len(k.Key)}
		}
		if !row.Reads || !v.private {
			row.Reason = ""
		}
		rows = append(rows, row)
	}
	p.Keys = paged(v, "keys", rows)
}

func (p *queuePage) addCommands(v *visit) {
	id, sum := p.Row.ID, &p.Row.Sum
	if strings.Contains(id, "\x00") { // a shell would cut the name there
		return
	}

	name := shell.Word(id)
	if strings.HasPrefix(id, "-") { // only then, since no --execute can follow it
		name = "-- " + name
	}
	line := func(verb string) string {
		return "sekali queue " + verb + " -b " + shell.Word(v.cfg.Bootstrap) + " " + name
	}

	if p.Row.Paused {
		p.Resume = line("resume")
	}
	if sum.Dead > 0 {
		p.Commands = append(p.Commands,
			command{"Dead records wait for their dead letters to be written. To see why", line("describe")})
	}
	if sum.Parked+sum.Letters > 0 {
		p.Commands = append(p.Commands,
			command{"To plan a redrive, which delivers them again", line("redrive")},
			command{"To plan their dismissal, if they are settled otherwise", line("dismiss")})
	}
}
