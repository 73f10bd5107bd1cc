package metrics

// ShowVersion adds the series whose label is the program's version.
func (m *Metrics) ShowVersion(version string) {
	m.reg.Watch(sampler(func(s samples) {
		s.gauge("sekali_build_info", "Always 1. The label is the node's release.", 1, "version", version)
	}))
}
