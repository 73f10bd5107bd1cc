package meta

// WhenFailed makes a local store report the failure after which it accepts no more changes. The call that meets the
// failure may come from a client, whose error no operator sees. report must not use the store.
func WhenFailed(m MetadataStore, report func(error)) {
	if s, ok := m.(*local); ok {
		s.report.Store(&report)
	}
}
