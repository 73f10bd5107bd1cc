package metrics

import (
	"sekali/internal/quota"

	"github.com/prometheus/client_golang/prometheus"
)

// RefusedRate is a connection beyond the quota of its address.
const RefusedRate Refusal = "connection_creation_rate"

// quotaSeriesMax bounds the users, client ids and addresses that are shown.
const quotaSeriesMax = 100

// quotaCollector shows who is throttled, and who is nearest to it.
type quotaCollector struct {
	limiter                                           *quota.Limiter
	throttles, seconds, limit, usage, clientThrottled *prometheus.Desc
}

// WatchQuotas shows the accounts of a limiter from now on; it is called once.
func (m *Metrics) WatchQuotas(l *quota.Limiter) {
	total := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, []string{"quota"}, nil)
	}
	each := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, []string{"quota", "user", "client_id", "ip"}, nil)
	}
	m.reg.MustRegister(&quotaCollector{
		limiter:   l,
		throttles: total("sekali_quota_throttles_total", "Times that a quota made a connection wait, or wait longer."),
		seconds:   total("sekali_quota_throttle_seconds_total", "The length of those waits, summed over connections."),
		limit:     each("sekali_quota_limit", "The quota in force for a user, client id or address."),
		usage:     each("sekali_quota_usage", "What it uses of that on this node, in the same unit, as a moving average."),
		clientThrottled: each("sekali_quota_client_throttle_seconds_total",
			"The time that its connections were made to wait."),
	})
}

// Describe implements prometheus.Collector.
func (c *quotaCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{c.throttles, c.seconds, c.limit, c.usage, c.clientThrottled} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c *quotaCollector) Collect(ch chan<- prometheus.Metric) {
	for k := range quota.Kinds {
		throttles, seconds := c.limiter.Totals(k)
		ch <- prometheus.MustNewConstMetric(c.throttles, prometheus.CounterValue, float64(throttles), k.String())
		ch <- prometheus.MustNewConstMetric(c.seconds, prometheus.CounterValue, seconds, k.String())
	}
	all, shown := c.limiter.Usages(), map[[4]string]bool{}
	for _, u := range all[:min(len(all), quotaSeriesMax)] {
		labels := [4]string{u.Kind.String(), labelText(u.Shared.User.Text), labelText(u.Shared.Client.Text), u.Shared.IP.Text}
		if shown[labels] { // an empty client id looks like none
			continue
		}
		shown[labels] = true
		ch <- prometheus.MustNewConstMetric(c.limit, prometheus.GaugeValue, u.Quota, labels[:]...)
		ch <- prometheus.MustNewConstMetric(c.usage, prometheus.GaugeValue, u.Rate, labels[:]...)
		ch <- prometheus.MustNewConstMetric(c.clientThrottled, prometheus.CounterValue, u.Time.Seconds(), labels[:]...)
	}
}
