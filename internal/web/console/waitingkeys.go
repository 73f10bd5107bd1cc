package console

import (
	"sekali/internal/access/auth"
	"sekali/internal/clock"
	"sekali/internal/front/queueadmin"
)

// keyRow is a key whose records wait for an earlier one.
type keyRow struct {
	queueadmin.WaitingKey
	Key, Reason *Field // in place of those of WaitingKey; nil: hidden
	Reads       bool   // the viewer may open the record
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
		if row.Reads && v.private {
			row.Key, row.Reason = keyField(k.Key), &Field{[]byte(k.Reason), len(k.Reason)}
		}
		rows = append(rows, row)
	}
	p.Keys = paged(v, "keys", rows)
}
