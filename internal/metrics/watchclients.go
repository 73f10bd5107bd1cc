package metrics

import (
	"cmp"
	"maps"
	"slices"

	"sekali/internal/metrics/series"
	"sekali/internal/metrics/telemetry"
)

// clientCollector shows the busiest client ids, each summed over its principals and addresses.
type clientCollector struct {
	table                    *telemetry.Table
	most                     int
	records, retries, errors *series.Desc
}

// WatchClients shows up to most client ids from now on; it is called once.
func (m *Metrics) WatchClients(t *telemetry.Table, most int) {
	if most == 0 {
		return
	}

	desc := func(name, help string, labels ...string) *series.Desc {
		return series.NewDesc(name, help, append([]string{"client_id"}, labels...)...)
	}
	m.reg.Watch(&clientCollector{
		table: t, most: most,
		records: desc("sekali_client_record_rate",
			"Records a second that a client id has sent over the last two minutes. `outcome` is `stored`, `duplicate` "+
				"or `rejected`.", "outcome"),
		retries: desc("sekali_client_record_retry_rate",
			"The `record-retry-rate` that a client id has pushed to this node."),
		errors: desc("sekali_client_record_error_rate",
			"The `record-error-rate` that a client id has pushed to this node."),
	})
}

type clientRates struct {
	id                                               string
	stored, dropped, rejected, sent, retries, errors float64
	hasRetries, hasErrors                            bool
}

// load counts what the client says it sends, too: it may push to a node that gets none of its records.
func (r *clientRates) load() float64 { return max(r.stored+r.dropped+r.rejected, r.sent+r.errors) }

// Collect implements series.Collector.
func (c *clientCollector) Collect(out series.Sink) {
	byID := map[string]*clientRates{}
	for _, s := range c.table.Summaries() {
		id, m := labelText(s.Client.ID), s.Metrics()
		r := cmp.Or(byID[id], &clientRates{id: id})
		byID[id] = r
		r.stored += s.Rate(s.Recent.Stored)
		r.dropped += s.Rate(s.Recent.Dropped())
		r.rejected += s.Rate(s.Recent.Rejected)
		r.sent += m.SendRate.N
		r.retries += m.RetryRate.N
		r.hasRetries = r.hasRetries || m.RetryRate.Reported
		r.errors += m.ErrorRate.N
		r.hasErrors = r.hasErrors || m.ErrorRate.Reported
	}

	all := slices.SortedFunc(maps.Values(byID), func(a, b *clientRates) int {
		return cmp.Or(cmp.Compare(b.load(), a.load()), cmp.Compare(a.id, b.id))
	})

	gauge := out.Gauge
	for _, r := range all[:min(len(all), c.most)] {
		gauge(c.records, r.stored, r.id, "stored")
		gauge(c.records, r.dropped, r.id, "duplicate")
		gauge(c.records, r.rejected, r.id, "rejected")
		if r.hasRetries {
			gauge(c.retries, r.retries, r.id)
		}
		if r.hasErrors {
			gauge(c.errors, r.errors, r.id)
		}
	}
}
