package console

import (
	"context"
	"maps"
	"slices"
	"strings"

	"sekali/internal/access/auth"
	"sekali/internal/base/shell"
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
	explained
}

func (v *visit) queuePage(row groupRow, partitions []offsetRow) *queuePage {
	v.menu = "Queues"
	p := &queuePage{Row: row, Partitions: paged(v, "partitions", partitions), Members: paged(v, "members", row.Members)}
	p.explained = v.explain(&row, partitions)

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
