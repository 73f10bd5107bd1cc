package node

import (
	"sync"

	"sekali/internal/cluster/status"
)

// Findings lists what the node has to tell its operator. It does no I/O and does not wait for any.
func (n *Node) Findings() (all []status.Finding) {
	all = append(all, n.fullDisks()...)
	all = append(all, n.idFindings()...)
	all = append(all, n.discardFindings()...)
	all = append(all, n.haltFindings()...)
	all = append(all, n.setbackFindings()...)
	all = append(all, n.holdBackFindings()...)
	all = append(all, n.metadataFindings()...)
	all = append(all, n.absenceFindings()...)
	if h := n.Healer(); h != nil {
		all = append(all, h.Findings()...)
	}
	return append(all, n.Watchers.findings()...)
}

// Watchers are further sources of a node's findings. The zero value has none. Any goroutine may use it.
type Watchers struct {
	mu      sync.Mutex
	sources []func() []status.Finding
}

// Add makes the node report what source returns. source must do no I/O and wait for none.
func (w *Watchers) Add(source func() []status.Finding) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sources = append(w.sources, source)
}

func (w *Watchers) findings() (all []status.Finding) {
	w.mu.Lock()
	sources := w.sources
	w.mu.Unlock()

	for _, source := range sources {
		all = append(all, source()...)
	}
	return all
}
