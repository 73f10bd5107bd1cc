package console

import (
	"slices"

	"sekali/internal/access/auth"
	"sekali/internal/access/quota"
	"sekali/internal/base/shell"

	"github.com/dustin/go-humanize"
)

// UsagesMax bounds the accounts that one node reports.
const UsagesMax = 1000

// usageRow is one account on one node.
type usageRow struct {
	quota.Usage
	Node int32
}

// Used is the share of the quota in percent, up to 999.
func (r usageRow) Used() int64 { return int64(min(100*r.Rate/r.Quota, 999) + 0.5) }

// quotaRow is one quota that is set.
type quotaRow struct {
	Entity quota.Entity
	Kind   quota.Kind
	Value  float64
}

type quotasPage struct {
	Usages    *list[usageRow]
	Throttled int
	Quotas    *list[quotaRow]
	Bootstrap string
}

// Amount writes a quota or a rate with its unit.
func (quotasPage) Amount(k quota.Kind, n float64) string {
	switch k {
	case quota.Produce, quota.Fetch:
		return humanize.IBytes(uint64(n)) + "/s"
	case quota.Request:
		return humanize.FtoaWithDigits(n, 2) + " %"
	}
	return humanize.FtoaWithDigits(n, 2) + "/s"
}

func (v *visit) quotas() (any, *failure) {
	if !v.may(auth.DescribeConfigs, auth.Cluster, auth.ClusterName) {
		return nil, v.denied(auth.DescribeConfigs, auth.Cluster, auth.ClusterName)
	}

	reports := v.survey(Query{Usages: true, Quotas: true})
	if len(reports) == 0 {
		return nil, unavailable("No node has reported.")
	}

	p := quotasPage{Bootstrap: shell.Word(v.cfg.Bootstrap)}
	var usages []usageRow
	for _, r := range reports {
		for _, u := range r.Usages {
			usages = append(usages, usageRow{u, r.Node})
			if u.Throttled {
				p.Throttled++
			}
		}
	}
	slices.SortStableFunc(usages, func(a, b usageRow) int { return a.Compare(b.Usage) })
	p.Usages = searched(v, usages, func(r *usageRow) []string {
		return []string{r.Shared.User.Text, r.Shared.Client.Text, r.Shared.IP.Text}
	})

	var set []quotaRow
	for _, e := range collect(reports, func(r *Report) []quota.Entry { return r.Quotas }) {
		for k, value := range e.Values {
			if value > 0 {
				set = append(set, quotaRow{e.Entity, quota.Kind(k), value})
			}
		}
	}
	p.Quotas = paged(v, "set", set)
	return p, nil
}
