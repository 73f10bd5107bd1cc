package console

import (
	"sekali/internal/access/auth"
	"sekali/internal/base/shell"
	"sekali/internal/cluster/status"
	"sekali/internal/tier/tierstatus"
)

type tieringPage struct {
	*tierstatus.Status
	Rows      *list[tierstatus.Topic]
	Bootstrap string
}

// tierOf is the result of `sekali tier status`, from reports with Health.
func tierOf(reports []*Report) *tierstatus.Status {
	return status.MergeTier(collect(reports, func(r *Report) []*status.Report { return []*status.Report{r.Status} }), nil)
}

func (v *visit) tiering() (any, *failure) {
	if !v.seesCluster() {
		return nil, v.denied(auth.Describe, auth.Cluster, auth.ClusterName)
	}
	reports := v.survey(Query{Health: true})
	if len(reports) == 0 {
		return nil, unavailable("No node has reported.")
	}

	s := tierOf(reports)
	rows := searched(v, s.Topics, func(t *tierstatus.Topic) []string { return []string{t.Name} })
	return tieringPage{s, rows, shell.Word(v.cfg.Bootstrap)}, nil
}

func (p *overviewPage) addTiering(s *tierstatus.Status) {
	if s.Enabled && len(s.Problems) > 0 {
		p.problem("warn", "tiering", "tiering: %s", s.Problems[0])
	}
}
