package queues

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share"
)

// Spares keep a copy of each group's own record outside the journal. Without it, a group whose records are lost would
// pass for a new one, and skip its backlog under share.auto.offset.reset.
type Spares interface {
	// Groups lists the groups that have a copy, on any shard.
	Groups() []string
	// Get returns the copy, or nil. It does not block.
	Get(group string) *share.Group
	// Put stores an encoded share.Group durably, or with nil removes the copy.
	Put(group string, record []byte) error
	// KeepStrays stores receipts durably that the group is about to forget. Strays returns them, and does not block.
	KeepStrays(group, topic string, strays share.Forgotten) error
	Strays(group, topic string) share.Forgotten
}

// spared lists the groups of this shard that have a spare record.
func (t *Table) spared() []string {
	spares := t.service.cfg.Spares
	if spares == nil {
		return nil
	}
	return slices.DeleteFunc(spares.Groups(), func(id string) bool { return !t.shard.Serves(id) || t.shard.Taken(id) })
}

// recall adds the starts that only the spare record knows. Those partitions go on from their beginning.
func (g *group) recall() {
	spares := g.service.cfg.Spares
	if spares == nil {
		return
	}

	spare := spares.Get(g.id)
	if spare == nil {
		g.pending.spare = len(g.record.Fresh) > 0
		return
	}

	g.record.Native = g.record.Native || spare.Native
	for _, name := range sortedKeys(spare.Strays) {
		if strays := spare.Strays[name]; strays != g.record.Strays[name] {
			g.record.Strays = g.record.Strays.With(name, strays)
		}
	}

	for _, name := range sortedKeys(spare.Fresh) {
		fresh, own := spare.Fresh[name], g.record.Fresh[name]
		if id, _, _ := g.shard.Topic(name); id != fresh.ID {
			continue
		}

		if own.ID == fresh.ID {
			fresh = own.Within(fresh)
		}
		if fresh != own {
			g.record.Fresh[name] = fresh
			g.pending.record = true
			g.service.cfg.Logger.Warn("a share group has lost its progress in partitions of a topic, and delivers their "+
				"records from the beginning", "group", g.id, "topic", name)
		}
	}

	g.pending.spare = !maps.Equal(g.record.Fresh, spare.Fresh) || g.record.Native != spare.Native
}

// store writes changes to the journal and to the spare record. A start goes to the journal first, and a deletion goes
// there last, so that a crash between the two does not look like a loss.
func (g *group) store(c *changes, done func(*kerr.Error)) {
	first, spares := g.journal(c), g.service.cfg.Spares
	if !c.spare || spares == nil {
		first(done)
		return
	}

	var record []byte
	if !g.deleted {
		record = g.record.Encode()
	}
	put := func() error {
		for _, topic := range sortedKeys(c.forgotten) {
			if err := spares.KeepStrays(g.id, topic, c.forgotten[topic]); err != nil {
				return err
			}
		}
		return spares.Put(g.id, record)
	}

	second := func(then func(*kerr.Error)) {
		g.shard.Aside(put, func(err error) {
			if err != nil {
				g.warn("cannot store the start of a share group in the metadata", "group", g.id, "err", err)
				then(kerr.CoordinatorNotAvailable)
				return
			}
			then(nil)
		})
	}

	if g.altering { // a deletion or a reset goes to the spare record first
		first, second = second, first
	}
	first(func(code *kerr.Error) {
		if code != nil {
			done(code)
			return
		}
		second(done)
	})
}
