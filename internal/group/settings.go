package group

import "time"

// Settings are the values in force for one group of the consumer protocol.
type Settings struct {
	SessionMs   int32 // [consumer.session.timeout.ms]
	HeartbeatMs int32 // [consumer.heartbeat.interval.ms]
	// AssignIntervalMs [consumer.assignment.interval.ms] holds for a group of any size. Below 0: as Config says.
	AssignIntervalMs int32
}

func (g *group) settings() Settings {
	cfg := &g.s.m.cfg
	if cfg.Settings != nil {
		if own, ok := cfg.Settings(g.id); ok {
			return own
		}
	}
	return Settings{SessionMs: cfg.ConsumerSessionMs, HeartbeatMs: cfg.ConsumerHeartbeatMs, AssignIntervalMs: -1}
}

// assignInterval is the least time between two target assignments of the group when it has so many members.
func (g *group) assignInterval(members int) time.Duration {
	ms := g.settings().AssignIntervalMs
	if ms < 0 && members > g.s.m.cfg.AssignAtOnceMax {
		ms = g.s.m.assignMs.Load()
	}
	return time.Duration(max(ms, 0)) * time.Millisecond
}
