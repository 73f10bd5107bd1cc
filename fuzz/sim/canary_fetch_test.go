package sim

import "testing"

// TestCanaryFetch makes fetch sessions miss one kind of change at a time.
func TestCanaryFetch(t *testing.T) {
	const (
		by      = "internal/broker TestSessionsAddUp"
		handler = "internal/broker/h_fetch_session.go"
		session = "internal/broker/fetchsession/session.go"
		idle    = "internal/broker/fetchsession/idle.go"
		deliver = "l.subscribers.deliver()"
	)
	omit := func(file, statement, after string) edit {
		return edit{file, statement + after, "if !ON { " + statement + " }" + after}
	}
	trySwitchedPlants(t, []walPlant{
		{"new records", by, omit("internal/storage/plog/offsets.go", deliver, "\n\t}")},
		{"the log start", by, omit("internal/storage/plog/offsets.go", deliver, "\n\tif stable")},
		{"a lost leadership", by, omit("internal/storage/plog/role.go", deliver, "")},
		{"a log that goes down", by, omit("internal/storage/plog/log.go", deliver, "")},
		{"revoked rights", by, omit(handler, "now.Who, now.Rights = f.c.Who(), s.auth.Revision()", "")},
		// The end of the roles reports it too, unless a disk that hangs holds that up. One name switches on both edits.
		{"an outdated view", by,
			edit{"internal/cluster/replica/outdated.go", "m.outdated = outdated", "m.outdated = outdated && !ON"}},
		{"an outdated view", by, edit{handler, "s.core.Outdated()", "s.core.Outdated() && !ON"}},
		{"the isolation level", by, edit{handler, "Committed: f.committed", "Committed: f.committed && !ON"}},
		{"records beyond the byte limit", by,
			edit{handler, "w.Offset < p.limit(committed)", "w.Offset < p.limit(committed) && (!ON || p.bytes > 0)"}},
		{"a seek", by, omit(session, "s.activate(p)", "\n")},
		{"whose turn it is", by, omit(session, "s.moveToEnd(p)", "\n\t}")},
		{"the wake-up", by, omit("internal/broker/park.go", "f.cx.Notify(k.wake)", "")},
		{"an eviction during a wait", by, omit(idle, "s.bell.ring(nil)", "")},
	})
}
