package replica

import "sekali/internal/cluster"

// SetOutdated takes each new result of cluster.Agent.Outdated, and does not block. While that holds, the node leads no
// partition that another may have taken over. The end of a role fails the writes and reads that wait and unloads the
// coordinators, so every kind of client looks for the new leader.
func (m *Manager) SetOutdated(outdated bool) {
	m.call(func() {
		m.outdated = outdated
		if outdated {
			m.log.Warn("this node is out of touch with the cluster or its disk, and sends its clients to the other nodes")
		}

		for tp, p := range m.partitions {
			if p.key.Leader == m.cfg.ID {
				m.assign(tp)
			}
		}
	})
}

func (m *Manager) suspend(p *partition) {
	p.suspended = p.suspended || p.lead != nil
	m.endRole(p)
}

// askForEpoch is for a leader whose role has ended, since it must not resume its epoch (R4).
func (m *Manager) askForEpoch(p *partition) {
	if p.suspended {
		m.resignFrom(p, cluster.Resume, "")
	} else {
		m.resignFrom(p, cluster.Reopened, "its log was opened anew")
	}
}
