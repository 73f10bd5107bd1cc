package share

import "time"

// Budget is what one fetch may still acquire, over all its partitions.
type Budget struct {
	Records, Bytes      int64
	Exact, Session, Dry bool   // as in Call
	Load                Load   // as in Call
	Ticket              Ticket // as in Call
	Last                Last   // what Grant has found
	used                bool
}

// most bounds the records whose turn is worth looking up at once.
func (b *Budget) most() int64 {
	if b.Exact || b.Dry {
		return max(b.Records, 1)
	}
	return UnfinishedMax
}

// allows is how many records with one count a grant may take at once. Only a first delivery needs room in the window.
func (b *Budget) allows(count int16, alone bool, unfinished, window int64) int64 {
	switch {
	case alone:
		return 1
	case count > 0 && b.Exact:
		return b.Records
	case count > 0:
		return OffsetMax
	case b.Exact:
		return min(b.Records, window-unfinished, UnfinishedMax-unfinished)
	}
	return UnfinishedMax - unfinished
}

// Outcome is why Grant has stopped.
type Outcome uint8

// The outcomes.
const (
	More    Outcome = iota // a larger budget would get more
	Starved                // the next available offset has no outline, or an ordered queue lacks keys
	Drained                // nothing is available, or the window is full
)

// available returns the first available offsets from an offset on that have the same count, and neither rest
// nor wait.
func (p *Partition) available(from int64) run {
	for i := p.runs.search(from); i < len(p.runs); i++ {
		if r := &p.runs[i]; r.is(available) && !r.rests() && !r.waits() {
			return run{Span{max(r.First, from), r.Last, r.Count}, r.status}
		}
	}
	return run{Span: Span{First: max(p.end, from), Last: OffsetMax}}
}

// Grant acquires the lowest available offsets below readable, and finishes those on its way that hold nothing. The
// receipts are not current until Deliver.
func (p *Partition) Grant(b *Budget, readable int64, set *Settings) (grants []Span, _ Outcome) {
	p.followOrder(set)
	p.ripen(b.Records, set)

	horizon := p.horizon()
	grants, outcome := p.grantBelow(b, min(readable, horizon), set)
	if outcome == Drained && horizon < readable {
		outcome = p.atHorizon(horizon)
	}

	p.noteRebuilt()
	return grants, outcome
}

// grantBelow is the loop of Grant. Each turn takes the next available offsets that are alike, at most to the end of
// their batch, and finishes them, passes over them, acquires them, or stops with the reason as the outcome.
func (p *Partition) grantBelow(b *Budget, readable int64, set *Settings) (grants []Span, _ Outcome) {
	unfinished, window := p.unfinished(set)
	next := func(from int64) run {
		unfinished += p.callReady(from, min(window, UnfinishedMax)-unfinished)
		return p.available(from)
	}

	paid := int64(-1) // the batches up to this offset are in the response
	for s := next(0); s.First < readable; s = next(s.Last + 1) {
		batch, known := p.batchAt(s.First)
		if known {
			s.Last = min(s.Last, batch.Last, readable-1)
		}
		if known && batch.Bytes == 0 { // these offsets hold nothing to deliver
			p.extend(s.Last + 1)
			p.runs.edit(s.Span, func(r *run) { p.set(r, done) })
			continue
		}

		if s.First >= p.end && p.crowded(set) {
			return grants, Drained
		}
		if known && s.Count == 0 {
			var waits bool
			s.Span, waits = p.postpone(s.Span, set)
			if waits {
				continue
			}
		}

		// A batch counts whole. Unless the budget is Exact, the rest of one that is begun may exceed budget and window.
		begun := s.First <= paid
		rounding := begun && !b.Exact
		last := set.isLast(&s, b.Load)
		alone := last || set.comesAlone(&s)
		switch {
		case last && b.Load == Busy:
			b.Last = LastWaits
			continue
		case set.DiskFull && s.Count >= CountMax/2: // a full disk must not use up its receipts
			continue
		case s.Count == 0 && (unfinished >= UnfinishedMax || (unfinished >= window && !rounding)):
			p.blocked = true
			if s.First >= p.end {
				return grants, Drained
			}
			continue // a released record further on needs no room
		case !b.Dry && b.Records <= 0 && !rounding:
			return grants, More
		case !known:
			return grants, Starved
		}

		var turn bool
		s.Span, turn = p.order.inTurn(s.Span, b.most())
		if !turn {
			unfinished -= p.hold(s)
			continue
		}

		tooLarge := !begun && int64(batch.Bytes) > b.Bytes
		needsOwnResponse := b.used && (alone || tooLarge)
		if b.Dry || needsOwnResponse {
			return grants, More
		}

		// Charge the grant to the window and the budget. A record that comes alone uses the budget up.
		s.Last = min(s.Last, s.First+b.allows(s.Count, alone, unfinished, window)-1)
		if s.Count == 0 {
			unfinished += s.Len()
		}

		if !begun {
			b.Bytes -= int64(batch.Bytes)
			paid = batch.Last
		}
		b.Records -= s.Len()
		b.used = true
		if alone {
			b.Records = 0
			paid = -1
		}
		if last {
			b.Last = LastGranted
		}

		grants = appendSpan(grants, p.acquire(s.Span, b))
	}
	return grants, Drained
}

// crowded reports whether there is no place for more waiting records.
func (p *Partition) crowded(set *Settings) bool {
	outOfMemory := set.Crowded && p.Paged()
	tooManyRuns := !p.extensible && len(p.runs) > 3*UnfinishedMax
	return outOfMemory || tooManyRuns
}

// acquire locks a span for its next delivery, and returns the receipts. The lock has no end until Deliver.
func (p *Partition) acquire(s Span, b *Budget) Span {
	s.Count++
	p.reasons.forget(s)
	p.extend(s.Last + 1)
	p.runs.edit(s, func(r *run) {
		p.set(r, acquired)
		r.Count = s.Count
		r.session = b.Session
		r.ticket = b.Ticket
		r.until = Never
	})
	return s
}

// appendSpan adds s, or extends the last span by it.
func appendSpan(spans []Span, s Span) []Span {
	if n := len(spans) - 1; n >= 0 && spans[n].Last+1 == s.First && spans[n].Count == s.Count {
		spans[n].Last = s.Last
		return spans
	}
	return append(spans, s)
}

// Deliver starts the locks of grants that are committed.
func (p *Partition) Deliver(grants []Span, until time.Duration) {
	p.editGranted(grants, func(r *run) { r.until = until })
}

// Revoke undoes grants that nobody has heard of, so that a journal that fails uses up no deliveries.
func (p *Partition) Revoke(grants []Span) { p.editGranted(grants, p.unsend) }

func (p *Partition) unsend(r *run) {
	r.Count--
	p.set(r, available)
}

// editGranted calls fn for the records of the grants that still wait for Deliver.
func (p *Partition) editGranted(grants []Span, fn func(*run)) {
	for _, s := range grants {
		p.runs.edit(s, func(r *run) {
			if r.is(acquired) && r.Count == s.Count && r.until == Never {
				fn(r)
			}
		})
	}
}
