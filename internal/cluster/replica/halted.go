package replica

import (
	"cmp"
	"slices"
	"sync"
)

// Halt is a copy that contradicts its leader. It is kept as it is, and does not follow before the next leader epoch.
type Halt struct {
	Partition string
	Leader    int32
	Cause     error
	Unkept    bool // it follows as soon as its overridden records can be set aside
}

// Halts lists the halted copies by name. It does not wait for the manager's goroutine.
func (m *Manager) Halts() (out []Halt) {
	for _, halts := range []*sync.Map{&m.halts, &m.unkept} {
		for _, h := range halts.Range {
			out = append(out, h.(Halt))
		}
	}
	slices.SortFunc(out, func(a, b Halt) int { return cmp.Compare(a.Partition, b.Partition) })
	return out
}

func (m *Manager) haltFollower(p *partition, cause error) {
	p.follow.phase = halted
	m.halts.Store(p.tp, Halt{Partition: p.place.String(), Leader: p.follow.leader, Cause: cause})
}
