package settings

import (
	"math"

	"sekali/internal/metrics/telemetry"
)

// ClientMetrics are the settings of KIP-714.
type ClientMetrics struct {
	Off        bool
	IntervalMs int32
	SeriesMax  int
}

func clientMetricsSettings() []Setting {
	return []Setting{
		unless("sekali.client.metrics.enable", "Ask producers for their retry and error rates (KIP-714).",
			func(c *Config) *bool { return &c.clientMetrics.Off }),
		withDefault(integer("sekali.client.metrics.interval.ms",
			"How often producers push those rates; the same on every node.",
			100, 3_600_000, func(c *Config) *int32 { return &c.clientMetrics.IntervalMs }),
			telemetry.IntervalDefault.Milliseconds()),
		integer("sekali.metrics.clients.max", "How many of the busiest client ids are exported as metrics.",
			0, math.MaxInt32, func(c *Config) *int { return &c.clientMetrics.SeriesMax }),
	}
}

// ClientMetrics returns the settings of the metrics that clients push.
func (c *Config) ClientMetrics() ClientMetrics { return c.clientMetrics }

// Quotas are the settings of quotas.
type Quotas struct {
	Windows, WindowSeconds                 int
	MutationWindows, MutationWindowSeconds int
	ConnectionsSuspended                   bool
}

func quotaSettings() []Setting {
	return []Setting{
		withDefault(integer("quota.window.size.seconds", "The length of a quota window. A client may use one "+
			"window's worth of its quota in a burst.",
			1, math.MaxInt32, func(c *Config) *int { return &c.quotas.WindowSeconds }), 1),
		withDefault(integer("quota.window.num",
			"The number of quota windows over which reported usage is averaged. A Produce request waits at most "+
				"this many windows for other connections that share its quota.",
			1, math.MaxInt32, func(c *Config) *int { return &c.quotas.Windows }), 11),
		withDefault(integer("controller.quota.window.size.seconds", "The length of a window of controller_mutation_rate.",
			1, math.MaxInt32, func(c *Config) *int { return &c.quotas.MutationWindowSeconds }), 1),
		withDefault(integer("controller.quota.window.num",
			"A client may use this many windows' worth of its controller_mutation_rate quota in a burst.",
			1, math.MaxInt32, func(c *Config) *int { return &c.quotas.MutationWindows }), 11),
		unless("sekali.connection.quotas.enable",
			"Enforce connection_creation_rate. Turn it off to get back in when such a quota locks you out.",
			func(c *Config) *bool { return &c.quotas.ConnectionsSuspended }),
	}
}

// Quotas returns the settings of quotas.
func (c *Config) Quotas() Quotas { return c.quotas }
