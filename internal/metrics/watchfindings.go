package metrics

import "sekali/internal/cluster/status"

// WatchFindings counts the node's findings by kind from now on. A kind has series only while it has findings. read must
// not block.
func (m *Metrics) WatchFindings(read func() []status.Finding) {
	m.reg.Watch(sampler(func(s samples) {
		all, resolved := map[string]int64{}, map[string]int64{}
		for _, f := range read() {
			all[f.Kind]++
			resolved[f.Kind] += oneIf(f.Resolved)
		}
		const name, help = "sekali_findings", "What this node has found in its files or on its disk."
		for kind, n := range all {
			s.gauge(name, help, n-resolved[kind], "kind", kind, "state", "open")
			s.gauge(name, help, resolved[kind], "kind", kind, "state", "resolved")
		}
	}))
}
