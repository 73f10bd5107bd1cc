package metrics

import "iter"

// WatchFindings counts the node's findings by kind from now on. A kind has series only while it has findings. findings
// yields the kind of each and whether it is resolved, and must not block.
func (m *Metrics) WatchFindings(findings iter.Seq2[string, bool]) {
	m.reg.Watch(sampler(func(s samples) {
		all, resolved := map[string]int64{}, map[string]int64{}
		for kind, isResolved := range findings {
			all[kind]++
			resolved[kind] += oneIf(isResolved)
		}

		const name = "sekali_findings"
		const help = "Problems that this node has found in its files, on its disk or in its settings. `state` is " +
			"`open` or `resolved`. A kind without findings has no series."
		for kind, n := range all {
			s.gauge(name, help, n-resolved[kind], "kind", kind, "state", "open")
			s.gauge(name, help, resolved[kind], "kind", kind, "state", "resolved")
		}
	}))
}
