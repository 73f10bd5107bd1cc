package group

import "github.com/twmb/franz-go/pkg/kerr"

// Migration says in which directions a group with members may change its protocol.
type Migration string

// The values of group.consumer.migration.policy. The zero value is as MigrationDisabled. Under every other policy a
// classic member may join a consumer group.
const (
	MigrationDisabled      Migration = "disabled"
	MigrationUpgrade       Migration = "upgrade"   // a classic group becomes a consumer group when such a member joins
	MigrationDowngrade     Migration = "downgrade" // a consumer group becomes classic when only classic members are left
	MigrationBidirectional Migration = "bidirectional"
)

func (p Migration) upgrades() bool   { return p == MigrationUpgrade || p == MigrationBidirectional }
func (p Migration) downgrades() bool { return p == MigrationDowngrade || p == MigrationBidirectional }

// conversion is a change of a group's protocol whose batch is not durable yet. Requests for the group wait for it,
// since neither form of the group can respond meanwhile.
type conversion struct {
	waiting []func()
}

// enter runs fn for a group, at once or after its conversion, unless the group or the shard takes no requests.
func (s *shard) enter(id string, reject codeDone, fn func(*shard)) {
	switch g := s.groups[id]; {
	case s.closing, g != nil && g.dead:
		reject(s.unavailable())
	case g != nil && g.converting != nil:
		g.converting.waiting = append(g.converting.waiting, func() { s.enter(id, reject, fn) })
	default:
		fn(s)
	}
}

// convert appends the one batch that replaces the records of a group by those of the other protocol. The requests that
// waited run after done. If the batch takes longer than replicaWait, they and later ones are rejected.
func (g *group) convert(recs []Record, done codeDone) {
	s := g.s
	g.converting = &conversion{}

	// A dead group rejects its requests. It comes back to life when the append has its outcome.
	limit := s.after(replicaWait, func() {
		g.dead = true
		g.release()
	})

	s.append(recs, func(_ int64, code *kerr.Error) {
		s.stop(limit)
		g.dead = false
		waiting := g.converting.take()
		g.converting = nil

		if code == nil && s.closing {
			code = s.unavailable()
		}
		done(code)
		for _, fn := range waiting {
			fn()
		}
	})
}

// release rejects the requests that wait for a conversion; the group is dead or its shard closing.
func (g *group) release() {
	for _, fn := range g.converting.take() {
		fn()
	}
}

func (c *conversion) take() (waiting []func()) {
	if c != nil {
		waiting, c.waiting = c.waiting, nil
	}
	return waiting
}

// mayMix reports whether records of classic members in a consumer group may be written.
func (m *Manager) mayMix() bool { return m.cfg.UseMixed == nil || m.mixed.Load() }

// useMixed calls Config.UseMixed until it has succeeded. It may block.
func (m *Manager) useMixed() error {
	if m.mayMix() {
		return nil
	}

	err := m.cfg.UseMixed()
	if err == nil {
		m.mixed.Store(true)
	}
	return err
}

// allowMixed calls useMixed beside the shard and then repeats a request for a group.
func (s *shard) allowMixed(id string, reject codeDone, retry func(*shard)) {
	s.inflight++ // keeps the shard until the request has its response
	s.aside(func() func() {
		err := s.m.useMixed()
		return func() {
			s.inflight--
			if err != nil {
				reject(kerr.CoordinatorNotAvailable)
				return
			}
			s.enter(id, reject, retry)
		}
	})
}

// noticeMixed calls useMixed for a loaded journal with a mixed group, which Kafka or another node may have written.
func (s *shard) noticeMixed() error {
	for _, g := range s.groups {
		if g.consumer != nil && g.consumer.state.tally.classic > 0 {
			return s.m.useMixed()
		}
	}
	return nil
}

// fits reports whether the journal takes the records as one batch.
func (s *shard) fits(recs []Record) bool {
	const header = 128 // of a batch, at most
	return sizeOf(recs)+header <= s.journal.BatchBytesMax()
}
