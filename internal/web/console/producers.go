package console

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"sekali/internal/access/auth"
	"sekali/internal/health/notice"
	"sekali/internal/metrics/telemetry"

	"github.com/twmb/franz-go/pkg/kerr"
)

// rates are records a second of one producer or of all.
type rates struct {
	Stored, Dropped, Rejected float64
	Retries, Errors           telemetry.Value
}

func (r *rates) add(o rates) {
	r.Stored += o.Stored
	r.Dropped += o.Dropped
	r.Rejected += o.Rejected
	r.Retries = telemetry.Value{N: r.Retries.N + o.Retries.N, Reported: r.Retries.Reported || o.Retries.Reported}
	r.Errors = telemetry.Value{N: r.Errors.N + o.Errors.N, Reported: r.Errors.Reported || o.Errors.Reported}
}

type producerRow struct {
	*telemetry.Summary
	Rates          rates
	Badge          badge
	Detail, Advice string
	Chart          *chart
	verdict        telemetry.Verdict
}

// traffic is the two large charts with their legends.
type traffic struct {
	Rates           rates
	Stored, Trouble *chart
}

func newTraffic(r rates, h *telemetry.History, steps int) traffic {
	return traffic{Rates: r, Stored: storedChart(h, steps), Trouble: troubleChart(h, steps)}
}

// producerRows are the producers of all nodes, the worst first, with the sum of their rates and the steps that a
// chart needs for them.
func (v *visit) producerRows(reports []*Report) (rows []producerRow, sum rates, steps int) {
	all := telemetry.Merge(collect(reports, func(r *Report) []telemetry.Summary { return r.Producers }))
	rows = make([]producerRow, len(all))
	var known time.Duration
	for i := range all {
		s := &all[i]
		if !v.private {
			s.Client.Principal = ""
		}
		m := s.Metrics()
		rows[i] = producerRow{Summary: s, Rates: rates{
			Stored: s.Rate(s.Recent.Stored), Dropped: s.Rate(s.Recent.Dropped()), Rejected: s.Rate(s.Recent.Rejected),
			Retries: m.RetryRate, Errors: m.ErrorRate,
		}}
		rows[i].verdict, _ = s.Verdict()
		sum.add(rows[i].Rates)
		known = max(known, s.Known)
	}

	slices.SortFunc(rows, func(a, b producerRow) int {
		return cmp.Or(cmp.Compare(b.verdict, a.verdict), cmp.Compare(a.Client.ID, b.Client.ID), cmp.Compare(a.Key, b.Key))
	})
	return rows, sum, chartSteps(known)
}

// explain puts the verdict into words.
func (r *producerRow) explain() {
	verdict, code := r.Verdict()
	switch verdict {
	case telemetry.Errors:
		r.Badge, r.Detail = badge{"bad", "Errors"}, "The client gave up on records"
		r.Advice = "The client failed records that no node rejected: it timed out, or refused them itself. Read its log."
		if code != 0 {
			r.Detail = telemetry.CodeName(code)
			r.Advice = "Records were rejected, most often with " + r.Detail + ". " + kerr.TypedErrorForCode(code).Description
		}
	case telemetry.Conflicting:
		r.Badge = badge{"warn", "Different records dropped"}
		r.Detail = plural(r.Recent.Conflicts, "record") + " not stored"
		r.Advice = "Their message ids were stored with another key or value, and the topic has " +
			"`sekali.dedup.on.conflict=drop`. Unless they were duplicates, send them again with new ids."
	case telemetry.Unprotected:
		r.Badge, r.Detail = badge{"warn", "Retries without idempotence"}, "Duplicates may be stored"
		r.Advice = "Its records have neither sequence numbers nor message ids, so a retry after a lost acknowledgement " +
			"is stored again. Set `enable.idempotence=true` in the producer."
	case telemetry.Throttled:
		r.Badge, r.Detail = badge{"info", "Throttled"}, "By its "+r.Throttled
		r.Advice = "A quota has made the client wait. If that is not intended, raise its `" + r.Throttled + "`."
	case telemetry.Deduplicated:
		r.Badge = badge{"good", "Retries, duplicates dropped"}
		r.Detail = plural(r.Recent.Dropped(), "duplicate") + " not stored"
		r.Advice = "The client resent records that were already stored, and the broker dropped them. Acknowledgements " +
			"are being lost, or the program sends messages again."
	case telemetry.Retries:
		r.Badge, r.Detail = badge{"info", "Retries"}, "No duplicate arrived"
		r.Advice = "The client resent records that had not been stored. Requests are being lost, or leaders have changed."
		if code != 0 {
			r.Detail = "After " + telemetry.CodeName(code)
		}
	default:
		r.Badge, r.Advice = badge{"", "Quiet"}, "In the last two minutes, no retry was reported, no duplicate dropped "+
			"and no record rejected."
		if r.Recent.Unprotected > 0 {
			r.Detail = "Not idempotent"
			if !r.Rates.Retries.Reported {
				r.Detail += ": retries go unseen"
			}
			r.Advice += " It is not idempotent: the broker cannot tell its retries from new records."
		} else if r.Recent.Stored == 0 {
			r.Detail = "No records in two minutes"
		}
	}
}

// historyOf is the sum of what the nodes have under a key.
func historyOf(reports []*Report, key telemetry.Key) *telemetry.History {
	sum := &telemetry.History{}
	for _, r := range reports {
		if h := r.Histories[key]; h != nil {
			sum.Add(h)
		}
	}
	return sum
}

// historySpan says which time the producers' figures in the reports cover. A node keeps those only in memory.
func historySpan(reports []*Report) string {
	var restarted []int32
	for _, r := range reports {
		if h := r.Histories[telemetry.Everybody]; h != nil && h.BeforeStart > 0 {
			restarted = append(restarted, r.Node)
		}
	}

	switch {
	case len(restarted) == 0:
		return "in the last 15 minutes"
	case len(reports) == 1:
		return "since the node started"
	case len(restarted) == len(reports):
		return "since the nodes started"
	case len(restarted) == 1:
		return "in the last 15 minutes, but on node " + ids(restarted) + " only since it started"
	}
	return "in the last 15 minutes, but on nodes " + ids(restarted) + " only since they started"
}

type producersPage struct {
	Traffic traffic
	List    *list[producerRow]
}

func (v *visit) producers() (any, *failure) {
	if !v.seesCluster() {
		return nil, v.denied(auth.Describe, auth.Cluster, auth.ClusterName)
	}

	rows, sum, steps := v.producerRows(v.survey(Query{Producers: true}))
	l := searched(v, rows, func(r *producerRow) []string {
		return []string{r.Client.ID, r.Client.Principal, r.Client.Host}
	})

	// The histories are fetched in a second survey, only for the producers on this page.
	keys := []telemetry.Key{telemetry.Everybody}
	for _, r := range l.Rows {
		keys = append(keys, r.Key)
	}
	reports := v.survey(Query{Histories: keys, Notices: true})
	v.notices, v.recently = v.noticeCards(reports, listedOn("producers")), historySpan(reports)
	for i := range l.Rows {
		r := &l.Rows[i]
		r.explain()
		r.Chart = troubleChart(historyOf(reports, r.Key), steps)
	}
	return producersPage{newTraffic(sum, historyOf(reports, telemetry.Everybody), steps), l}, nil
}

type producerPage struct {
	Row     producerRow
	Traffic traffic
	Pushed  telemetry.Metrics
	Codes   []codeRow
}

type codeRow struct {
	Name, Description string
	Records           int64
}

func (v *visit) producer() (any, *failure) {
	if !v.seesCluster() {
		return nil, v.denied(auth.Describe, auth.Cluster, auth.ClusterName)
	}

	key := telemetry.Key(v.query.Get("key"))
	reports := v.survey(Query{Producers: true, Notices: true, Histories: []telemetry.Key{key}})
	rows, _, _ := v.producerRows(reports)
	i := slices.IndexFunc(rows, func(r producerRow) bool { return r.Key == key })
	if i < 0 {
		return nil, notFound("No such producer",
			"A node forgets a producer 15 minutes after its last record or push, and at a restart.")
	}

	r := rows[i]
	r.explain()
	v.title = r.Client.ID
	v.notices = v.noticeCards(reports, func(n *notice.Notice) bool { return n.Client.Key() == key })
	p := producerPage{Row: r, Pushed: r.Metrics()}
	p.Traffic = newTraffic(r.Rates, historyOf(reports, key), chartSteps(r.Known))
	for _, code := range slices.Sorted(maps.Keys(r.Codes)) {
		description := kerr.TypedErrorForCode(code).Description
		p.Codes = append(p.Codes, codeRow{telemetry.CodeName(code), description, r.Codes[code]})
	}
	return p, nil
}
