package metrics

import (
	"sekali/internal/access/quota"
	"sekali/internal/metrics/series"
)

// RefusedRate is a connection beyond the quota of its address.
const RefusedRate Refusal = "connection_creation_rate"

// quotaSeriesMax bounds the users, client ids and addresses that are shown.
const quotaSeriesMax = 100

// quotaCollector shows who is throttled, and who is nearest to it.
type quotaCollector struct {
	limiter                                           *quota.Limiter
	throttles, seconds, limit, usage, clientThrottled *series.Desc
}

// WatchQuotas shows the accounts of a limiter from now on; it is called once.
func (m *Metrics) WatchQuotas(l *quota.Limiter) {
	total := func(name, help string) *series.Desc {
		return series.NewDesc(name, help, "quota")
	}
	each := func(name, help string) *series.Desc {
		return series.NewDesc(name, help, "quota", "user", "client_id", "ip")
	}

	m.reg.Watch(&quotaCollector{
		limiter:   l,
		throttles: total("sekali_quota_throttles_total", "Times that a quota made a connection wait, or wait longer."),
		seconds: total("sekali_quota_throttle_seconds_total",
			"Time that quotas made connections wait, summed over connections. Look into it if a client should be within "+
				"its quota."),
		limit: each("sekali_quota_limit", "The quota of an account, which is a user, a client id or an address."),
		usage: each("sekali_quota_usage",
			"An account's usage on this node, as a moving average in the unit of its quota."),
		clientThrottled: each("sekali_quota_client_throttle_seconds_total",
			"Time that an account's connections were made to wait."),
	})
}

// Collect implements series.Collector.
func (c *quotaCollector) Collect(out series.Sink) {
	for k := range quota.Kinds {
		throttles, seconds := c.limiter.Totals(k)
		out.Counter(c.throttles, float64(throttles), k.String())
		out.Counter(c.seconds, seconds, k.String())
	}

	all, shown := c.limiter.Usages(), map[[4]string]bool{}
	for _, u := range all[:min(len(all), quotaSeriesMax)] {
		labels := [4]string{u.Kind.String(), labelText(u.Shared.User.Text), labelText(u.Shared.Client.Text), u.Shared.IP.Text}
		if shown[labels] { // an empty client id looks like none
			continue
		}
		shown[labels] = true
		out.Gauge(c.limit, u.Quota, labels[:]...)
		out.Gauge(c.usage, u.Rate, labels[:]...)
		out.Counter(c.clientThrottled, u.Time.Seconds(), labels[:]...)
	}
}
