package queues

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/base/actor"
	"sekali/internal/share"
)

// writeDelay is how long a change that no request waits for may stay unwritten. A busy group writes it for free.
const writeDelay = 200 * time.Millisecond

// writer stores a group. One write is in flight; the changes meanwhile share the next.
type writer struct {
	pending  changes
	flying   *changes
	delay    *actor.Timer
	ticketed ticketRecords
}

// changes are what one write stores.
type changes struct {
	record  bool
	spare   bool // the record goes to the Spares too
	strays  bool // the record has taken over stray receipts from states
	parts   map[share.TP]bool
	pages   map[share.Key]bool // that are new or gone
	spent   []share.Key        // committed claims, which need no record once the states are stored
	drops   []drop
	waiting []func(*kerr.Error)

	// forgotten goes to the Spares, by topic. It is not retried, since the deletion that it belongs to is taken back.
	forgotten map[string]share.Forgotten
}

type drop struct {
	tp      share.TP
	records share.Failed
}

func (c *changes) touch(tp share.TP) {
	if c.parts == nil {
		c.parts = map[share.TP]bool{}
	}
	c.parts[tp] = true
}

// touchPages also stores the partition's state, which alone says whether a page is in use.
func (g *group) touchPages(tp share.TP, serials []int64) {
	for _, serial := range serials {
		g.pending.touchPage(share.Key{Type: share.KeyPage, Group: g.id, TP: tp, Serial: serial})
	}
}

func (c *changes) touchPage(key share.Key) {
	if c.pages == nil {
		c.pages = map[share.Key]bool{}
	}
	c.pages[key] = true
	c.touch(key.TP)
}

// page returns the value of a page that is in use, or nil.
func (g *group) page(key share.Key) []byte {
	if p := g.parts[key.TP]; p != nil {
		return p.Page(key.Serial)
	}
	return nil
}

// extended reports whether the group has a state that the directory's features do not announce yet.
func (g *group) extended() bool {
	if g.service.delays.Load() {
		return false
	}

	for _, p := range g.parts {
		if p.Extended() {
			return true
		}
	}
	return false
}

// journal returns the step that appends the group's present records.
func (g *group) journal(c *changes) func(done func(*kerr.Error)) {
	recs := g.records(c)
	if !g.extended() {
		return func(done func(*kerr.Error)) { g.shard.Write(recs, done) }
	}

	return func(done func(*kerr.Error)) {
		g.shard.Aside(g.service.useDelays, func(err error) {
			if err != nil {
				g.warn("cannot list the delays of queues among the directory's features", "err", err)
				done(kerr.CoordinatorNotAvailable)
				return
			}
			g.shard.Write(recs, done)
		})
	}
}

func (c *changes) empty() bool { return !c.record && len(c.parts)+len(c.spent) == 0 }

// sync runs done when the group as it is now is committed, or has failed to be.
func (g *group) sync(done func(*kerr.Error)) {
	switch {
	case !g.pending.empty():
		g.pending.waiting = append(g.pending.waiting, done)
		g.write()
	case g.flying != nil:
		g.flying.waiting = append(g.flying.waiting, done)
	default:
		done(nil)
	}
}

// commit responds after sync (Q1). A write that begins after the request proves the term, as a confirm round would.
func (r *request) commit(g *group, send func()) {
	confirm := g.pending.empty()
	g.sync(func(code *kerr.Error) {
		if code != nil {
			r.fail(code)
			return
		}
		r.respond(confirm, send)
	})
}

func (g *group) writeSoon() {
	if at := g.shard.Now() + writeDelay; !g.pending.empty() && !g.delay.FiresBy(at) {
		g.delay = g.shard.Timers().At(at, g.write)
	}
}

// WriteNow begins the writes that wait for writeDelay, and reports whether any write is in flight. A node that is about
// to stop would otherwise forget what its timers have done.
func (t *Table) WriteNow() (writing bool) {
	for _, id := range sortedKeys(t.groups) {
		if g := t.groups[id]; g != nil {
			g.write()
			writing = writing || g.flying != nil
		}
	}
	return writing
}

// write begins to store the pending changes, unless a write is in flight. Those of a failed write are pending again.
func (g *group) write() {
	if g.flying != nil || g.pending.empty() {
		return
	}

	c := g.pending
	g.pending, g.flying = changes{}, &c
	g.shard.Timers().Stop(g.delay)

	g.store(&c, func(code *kerr.Error) {
		g.flying = nil
		if code == nil {
			g.report(c.drops)
			g.ticketed.written(c.parts)
		} else {
			g.pending.retry(&c)
		}

		for _, done := range c.waiting {
			done(code)
		}

		if len(g.pending.waiting) > 0 {
			g.write()
		}
		g.writeSoon()
	})
}

// retry adds the changes of a write that has failed.
func (c *changes) retry(failed *changes) {
	c.record = c.record || failed.record
	c.spare = c.spare || failed.spare
	c.strays = c.strays || failed.strays
	c.spent = append(failed.spent, c.spent...)
	c.drops = append(failed.drops, c.drops...)

	for key := range failed.pages {
		c.touchPage(key)
	}
	for tp := range failed.parts {
		c.touch(tp)
	}
}

// records returns the journal records for the changes, in an order in which no prefix loses a record: a state may go
// only after the group's record has its stray receipts, and a claim only after the state that has its records done. A
// page comes before the state that uses it, and goes after the one that does not (Q9).
func (g *group) records(c *changes) (recs []Record) {
	if c.strays {
		recs = append(recs, Record{share.Key{Type: share.KeyGroup, Group: g.id}.Encode(), g.record.Encode()})
	}

	var unused []Record
	for _, key := range slices.SortedFunc(maps.Keys(c.pages), share.Key.Compare) {
		if value := g.page(key); value != nil {
			recs = append(recs, Record{key.Encode(), value})
		} else {
			unused = append(unused, Record{Key: key.Encode()})
		}
	}

	for _, tp := range slices.SortedFunc(maps.Keys(c.parts), share.TP.Compare) {
		recs = g.appendTickets(recs, tp)

		r := Record{Key: share.Key{Type: share.KeyState, Group: g.id, TP: tp}.Encode()}
		if p := g.parts[tp]; p != nil {
			r.Value = (&share.State{Partition: p.Partition, Native: g.record.Native}).Encode()
		}
		recs = append(recs, r)
	}

	recs = append(recs, unused...)
	for _, key := range c.spent {
		recs = append(recs, Record{Key: key.Encode()})
	}

	if c.record {
		r := Record{Key: share.Key{Type: share.KeyGroup, Group: g.id}.Encode()}
		if !g.deleted {
			r.Value = g.record.Encode()
		}
		recs = append(recs, r)
	}
	return recs
}

// report counts and logs the records that are gone for good, in one line for each partition and cause in a row.
func (g *group) report(drops []drop) {
	var spans []share.Span
	for i, d := range drops {
		if dropped := g.hooks().Dropped; dropped != nil {
			dropped(g.id, d.tp, d.records)
		}

		spans = append(spans, d.records.Span)
		if i+1 < len(drops) && drops[i+1].tp == d.tp && drops[i+1].records.Cause == d.records.Cause &&
			len(spans) < share.UnfinishedMax {
			continue
		}

		g.service.cfg.Logger.Warn("a share group has dropped records that no worker accepted", "group", g.id,
			"topic", d.tp.Topic, "partition", d.tp.Partition, "cause", d.records.Cause.String(),
			"receipts", share.FormatReceipts(spans))
		spans = spans[:0]
	}
}
