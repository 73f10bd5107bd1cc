package share

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// repeatsMax is how often one transaction may claim a record. Each claim is kept until the marker.
const repeatsMax = 64

// FormatReceipts writes receipts as a claim's metadata: FIRST[-LAST]:COUNT, with commas.
func FormatReceipts(receipts []Span) string {
	var b []byte
	for i, s := range receipts {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendInt(b, s.First, 10)
		if s.Last != s.First {
			b = strconv.AppendInt(append(b, '-'), s.Last, 10)
		}
		b = strconv.AppendInt(append(b, ':'), int64(s.Count), 10)
	}

	return string(b)
}

// ParseReceipts reads a claim's metadata, and returns each receipt once, ascending. The error is ErrMalformed, or
// ErrStale for an offset with two counts.
func ParseReceipts(text string) ([]Span, error) {
	var all []Span
	for item := range strings.SplitSeq(text, ",") {
		offsets, countText, _ := strings.Cut(item, ":")
		firstText, lastText, isRange := strings.Cut(offsets, "-")
		if !isRange {
			lastText = firstText
		}

		first, errFirst := strconv.ParseUint(firstText, 10, 62)
		last, errLast := strconv.ParseUint(lastText, 10, 62)
		count, errCount := strconv.ParseUint(countText, 10, 15)
		if cmp.Or(errFirst, errLast, errCount) != nil || last < first || count == 0 || len(all) == UnfinishedMax {
			return nil, ErrMalformed
		}

		all = append(all, Span{int64(first), int64(last), int16(count)})
	}

	// Join the items that overlap or touch. The list is not empty, since an empty text is malformed.
	slices.SortFunc(all, func(a, b Span) int { return cmp.Compare(a.First, b.First) })
	out := all[:1]
	for _, s := range all[1:] {
		switch before := &out[len(out)-1]; {
		case s.First > before.Last:
			out = appendSpan(out, s)
		case s.Count != before.Count:
			return nil, ErrStale
		default:
			before.Last = max(before.Last, s.Last)
		}
	}

	return out, nil
}

// Overlap reports whether two ascending lists of spans share an offset.
func Overlap(a, b []Span) bool {
	for len(a) > 0 && len(b) > 0 {
		switch {
		case a[0].Last < b[0].First:
			a = a[1:]
		case b[0].Last < a[0].First:
			b = b[1:]
		default:
			return true
		}
	}
	return false
}

// Claimable reports whether the receipts are those of acquired records, or of dead ones (Q3). If some are staged
// already, only the transaction that has staged them may claim them.
func (p *Partition) Claimable(receipts []Span, dead bool) (ok, staged bool) {
	for _, s := range receipts {
		found, offsets := p.runs.overlapping(s)
		if offsets != s.Len() {
			return false, false
		}

		for _, r := range found {
			held := r.state == acquired && r.until != Never && p.committed
			if dead {
				held = r.dead()
			}
			if !held || r.Count != s.Count || r.claims >= repeatsMax {
				return false, false
			}
			staged = staged || r.claims > 0
		}
	}

	return true, staged
}

// Stage reserves records for a claim. Only Unstage, AbortTrial or Decide ends that (Q4). At a load, the state may be
// older than the claim.
func (p *Partition) Stage(receipts []Span) {
	for _, s := range receipts {
		p.reach(s, s.Count)
		p.runs.edit(s, func(r *run) {
			r.claims++
			if r.Count < s.Count && r.state != done {
				r.Count, r.state, r.deferred = s.Count, acquired, Gap
			}
		})
	}
}

// Unstage undoes Stage for a claim that was not written.
func (p *Partition) Unstage(receipts []Span, set *Settings) {
	p.unstage(receipts, func(r *run) { p.applyDeferred(r, set) })
}

// AbortTrial ends a trial and keeps its locks (Q13). If a worker has released or rejected a record meanwhile, that
// takes effect now.
func (p *Partition) AbortTrial(receipts []Span, set *Settings) {
	p.unstage(receipts, func(r *run) {
		p.applyDeferred(r, set)
		p.effects.Died = p.effects.Died || r.dead()
	})
}

func (p *Partition) applyDeferred(r *run, set *Settings) {
	if r.state == acquired && r.deferred != Gap {
		p.endDelivery(r, r.deferred, r.reason, set)
	}
}

// Decide applies the marker of a staged claim.
func (p *Partition) Decide(receipts []Span, commit bool, set *Settings) {
	if commit {
		p.Finish(receipts)
		return
	}

	p.unstage(receipts, func(r *run) {
		if r.state == acquired {
			p.fail(r, set)
		}
		p.effects.Died = p.effects.Died || r.dead()
	})
}

// unstage ends one claim, and calls freed for the runs that have no other.
func (p *Partition) unstage(receipts []Span, freed func(*run)) {
	for _, s := range receipts {
		p.runs.edit(s, func(r *run) {
			if r.claims == 0 {
				return
			}

			r.claims--
			if r.claims == 0 {
				freed(r)
			}
		})
	}
}

// Finish makes the records of a committed claim done, whatever their state (Q5).
func (p *Partition) Finish(receipts []Span) {
	for _, s := range receipts {
		p.reach(s, s.Count)
		p.runs.edit(s, func(r *run) {
			p.effects.Finished = p.effects.Finished || !r.dead()
			p.set(r, done)
		})
	}
	p.runs.compact()
}

// Letter is Finish for a claim with LetterBit: the records are remembered for a redrive. At a load, the state may have
// that redrive already.
func (p *Partition) Letter(receipts []Span) {
	p.extensible = true
	for _, s := range receipts {
		p.reach(s, s.Count-1) // with the same count, the shelf has the letter already
		p.runs.edit(s, func(r *run) {
			if s.Count == CountMax {
				p.set(r, done)
			} else if r.base < s.Count {
				p.set(r, available)
				r.Count, r.due = s.Count, Lettered
			}
		})
	}

	p.runs.compact()
}

// reach gives runs to claimed records that are elsewhere with at most this count: open letters, or any record in a
// state from before its delivery.
func (p *Partition) reach(s Span, count int16) {
	p.extend(s.Last + 1)
	p.unhold(s)
	if _, offsets := p.runs.overlapping(s); offsets < s.Len() && p.shelf.has(Span{s.First, s.Last, count}) {
		p.unshelve()
	}
}
