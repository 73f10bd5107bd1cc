package console

import (
	"fmt"
	"math"
	"slices"

	"sekali/internal/base/shell"
	"sekali/internal/cluster/status"
	"sekali/internal/metrics/telemetry"
)

// diskWarning is the percentage of a disk in use from which the overview names it.
const diskWarning = 90

// problem is one line of what is wrong, with the page that has more.
type problem struct{ Tone, Text, Page, Link string }

type overviewPage struct {
	Problems []problem
	Noted    []problem // no warnings, but they rule out an all-clear
	AllClear bool
	Tone     string
	Topics   int
	Counts   status.Counts
	Held     int
	Oldest   *heldRow

	// For those who may describe the cluster.
	Cluster    bool
	Nodes      []nodeRow
	Responding int
	Fullest    nodeRow
	Producers  int
	Dropped    int64 // in the history
	Traffic    traffic
	Bootstrap  string
}

func (p *overviewPage) problem(tone, page, format string, args ...any) {
	p.add(problem{tone, fmt.Sprintf(format, args...), page, "/console/" + page})
}

func (p *overviewPage) add(line problem) {
	p.Problems = append(p.Problems, line)
	if p.Tone != "bad" {
		p.Tone = line.Tone
	}
}

func (v *visit) overview() (any, *failure) {
	p := &overviewPage{Tone: "info", Cluster: v.seesCluster(), Bootstrap: shell.Word(v.cfg.Bootstrap)}
	q := Query{Layout: true, Held: true, Queues: true, Late: true, Notices: true}
	if p.Cluster {
		q.Health, q.Producers = true, true
		q.Histories = []telemetry.Key{telemetry.Everybody}
	}
	reports := v.survey(q)
	if len(reports) == 0 {
		return nil, unavailable("No node has reported.")
	}

	for _, t := range v.topicRows(reports) {
		p.Topics++
		p.Counts.Total += len(t.Partitions)
		p.Counts.Offline += t.Offline
		p.Counts.UnderReplicated += t.UnderReplicated
	}

	if p.Cluster {
		p.addHealth(v.health(reports))
		p.addTiering(tierOf(reports))
		v.recently = historySpan(reports)
		rows, sum, steps := v.producerRows(reports)
		p.addProducers(rows, sum, historyOf(reports, telemetry.Everybody), steps)
	} else if c := p.Counts; c.Offline > 0 {
		p.problem("bad", "topics", "%d of %d partitions are offline", c.Offline, c.Total)
	} else if c.UnderReplicated > 0 {
		p.problem("warn", "topics", "%d of %d partitions are under-replicated", c.UnderReplicated, c.Total)
	}

	p.addLate(v.lateIn(reports))
	if slices.ContainsFunc(reports, func(r *Report) bool { return !r.Judged }) {
		const text = "a node runs an earlier release, which does not report every group or queue that stands still"
		p.Noted = append(p.Noted, problem{"info", text, "groups", "/console/groups"})
	}
	p.addQueues(v, groupsIn(reports))
	p.addNotices(v, reports)
	p.addHeld(v.heldRows(heldIn(reports)))

	if len(p.Problems)+len(p.Noted) == 0 && v.complete() {
		p.AllClear, p.Tone = true, "good"
	}
	return p, nil
}

func (p *overviewPage) addHealth(s *status.Status, nodes []nodeRow) {
	p.Nodes, p.Counts = nodes, s.Partitions
	tone := "warn"
	if s.Health == status.Unavailable {
		tone = "bad"
	}
	for _, text := range s.Problems {
		p.problem(tone, "nodes", "%s", text)
	}

	for _, n := range nodes {
		if n.Responds {
			p.Responding++
		}
		if n.DiskBytes > 0 && n.DiskUsed >= p.Fullest.DiskUsed {
			p.Fullest = n
		}
		if n.DiskUsed >= diskWarning {
			p.problem("warn", "nodes", "the disk of node %d is %d %% full", n.ID, n.DiskUsed)
		}
	}
}

func (p *overviewPage) addProducers(rows []producerRow, sum rates, h *telemetry.History, steps int) {
	p.Producers, p.Traffic = len(rows), newTraffic(sum, h, steps)
	dropped := 0.0
	for _, perSecond := range h.Dropped {
		dropped += float64(perSecond) * telemetry.Step.Seconds()
	}
	p.Dropped = int64(math.Round(dropped))

	with := map[telemetry.Verdict]int{}
	for _, r := range rows {
		with[r.verdict]++
	}
	if n := with[telemetry.Errors]; n > 0 {
		p.problem("bad", "producers", "%s had errors in the last two minutes", plural(n, "producer"))
	}
	if n := with[telemetry.Unprotected]; n > 0 {
		p.problem("warn", "producers", "%s retried without idempotence: duplicates may be stored", plural(n, "producer"))
	}
}

func (p *overviewPage) addHeld(rows []heldRow) {
	p.Held = len(rows)
	for _, r := range rows {
		if p.Oldest == nil || r.Age > p.Oldest.Age {
			p.Oldest = &r
		}
	}

	rows = slices.DeleteFunc(rows, func(r heldRow) bool { return !r.needsLook() })
	if len(rows) > 0 && rows[0].kind == holdHanging {
		p.problem("bad", "transactions", "a hanging transaction holds back the readers of %s", rows[0].TP.Topic)
	} else if len(rows) > 0 {
		p.problem("warn", "transactions", "a transaction has held back the readers of %s for over a minute",
			plural(len(rows), "partition"))
	}
}
