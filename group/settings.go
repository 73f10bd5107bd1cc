package group

// Settings are the values in force for one group of the consumer protocol.
type Settings struct {
	SessionMs   int32 // [consumer.session.timeout.ms]
	HeartbeatMs int32 // [consumer.heartbeat.interval.ms]
	// AssignIntervalMs [consumer.assignment.interval.ms] holds for a group of any size. Below 0: as Config says.
	AssignIntervalMs int32
}

// SetSettings replaces the settings of all groups that have their own; the others follow Config. They hold from each
// member's next heartbeat on. The map must not be changed afterwards.
func (m *Manager) SetSettings(byGroup map[string]Settings) { m.own.Store(&byGroup) }

func (g *group) settings() Settings {
	m := g.s.m
	if own := m.own.Load(); own != nil {
		if set, ok := (*own)[g.id]; ok {
			return set
		}
	}
	return Settings{SessionMs: m.cfg.ConsumerSessionMs, HeartbeatMs: m.cfg.ConsumerHeartbeatMs, AssignIntervalMs: -1}
}
