package console

import (
	"slices"

	"sekali/internal/access/auth"
	"sekali/internal/cluster/status"
)

type nodeRow struct {
	status.Node
	Controller          bool
	DiskBytes, DiskFree int64
	DiskUsed            int64 // percent
}

// Badge is the state of the node.
func (r nodeRow) Badge() badge {
	switch {
	case r.State == status.Live && r.Ready:
		return badge{"good", "live"}
	case r.State == status.Live:
		return badge{"warn", "not ready"}
	case r.State == status.Draining, r.State == status.Leaving:
		return badge{"warn", string(r.State)}
	}
	return badge{"bad", string(r.State)}
}

// health is the verdict of `sekali cluster status` with each node's disk; nil if no node has reported.
func (v *visit) health(reports []*Report) (*status.Status, []nodeRow) {
	if len(reports) == 0 {
		return nil, nil
	}

	s := status.Merge(collect(reports, func(r *Report) []*status.Report { return []*status.Report{r.Status} }), v.missing)
	rows := make([]nodeRow, len(s.Nodes))
	for i, n := range s.Nodes {
		rows[i] = nodeRow{Node: n, Controller: s.Etcd != nil && n.ID == s.Controller}
		if at := slices.IndexFunc(reports, func(r *Report) bool { return r.Node == n.ID }); at >= 0 {
			all, free := reports[at].DiskBytes, reports[at].DiskFree
			rows[i].DiskBytes, rows[i].DiskFree = all, free
			rows[i].DiskUsed = percent(all-free, all)
		}
	}
	return s, rows
}

type nodesPage struct {
	Status    *status.Status
	Nodes     []nodeRow
	Unhealthy *list[status.Partition]
	Findings  []status.Finding  // the first findingsMax
	Steps     []status.HealStep // the first stepsMax
}

const (
	findingsMax = 100
	stepsMax    = 100
)

func (v *visit) nodes() (any, *failure) {
	if !v.seesCluster() {
		return nil, v.denied(auth.Describe, auth.Cluster, auth.ClusterName)
	}

	s, rows := v.health(v.survey(Query{Health: true}))
	if s == nil {
		return nil, unavailable("No node has reported.")
	}

	unhealthy := searched(v, s.Unhealthy, func(p *status.Partition) []string { return []string{p.Topic} })
	findings := s.Findings[:min(len(s.Findings), findingsMax)]
	page := nodesPage{Status: s, Nodes: rows, Unhealthy: unhealthy, Findings: findings}
	if s.Heal != nil {
		page.Steps = s.Heal.Steps[:min(len(s.Heal.Steps), stepsMax)]
	}
	return page, nil
}
