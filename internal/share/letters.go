package share

// A letter is open from the commit that writes it (Letter) until one of three things closes it (Q10):
//
//	Redrive   delivers the original again, to this queue alone. The original must not be gone.
//	a copy    A transaction claims the letter, as LetterMember, and appends its copy to the topic. The commit does both.
//	Dismiss   finishes it without a delivery.
//
// Each names the letter by its offset and the count of its last delivery. Counts go on rising (Q2), so each takes
// effect once, however often it is sent. Redrive and Dismiss also apply to a parked record, which has no letter.

// LetterMember is the member id of a TxnOffsetCommit that claims open letters.
const LetterMember = "sekali.share.letter"

// Claims reports whether a TxnOffsetCommit with this member id claims records.
func Claims(member string) bool {
	return member == ClaimMember || member == DeadMember || member == LetterMember
}

// Gone reports whether the records have letters, and their originals are deleted or about to be.
//
// It is stored as a Base that equals the Count. No other letter has that, since a letter follows a delivery that
// counted. Earlier releases read it as any letter, and it travels wherever a Waiting does.
func (w Waiting) Gone() bool { return w.Due == Lettered && w.Base == w.Count }

func (p *Partition) loseOriginal(r *run) {
	if r.base != r.Count {
		r.base = r.Count
		p.effects.Changed = true
	}
}

// Redrive makes those of the chosen records available that have used up their deliveries or have a dead letter, and
// returns them as they were, in at most RedriveMax spans. A count other than 0 chooses only records with that count.
// A dry one changes nothing, and also returns the letters that are gone or claimed, since those are open too.
func (p *Partition) Redrive(chosen []Span, dry bool, set *Settings) (found []Waiting) {
	if dry {
		return p.givenUp(chosen, set, func(*run) bool { return true })
	}

	found = p.givenUp(chosen, set, func(r *run) bool { return r.claims == 0 && !r.waiting().Gone() })
	p.order.redriven(p.deliverAgain(found, set))
	return found
}

// deliverAgain makes records available with a new allowance of deliveries, and returns their runs.
func (p *Partition) deliverAgain(found []Waiting, set *Settings) runs {
	// The time must lie after that of every record that has left the shelf, or the shelf could not take these.
	due := max(set.Wall, p.shelf.takenDue+1)
	return p.replace(found, func(w Waiting) Waiting { return Waiting{w.Span, due, w.Count} })
}

// Dismiss is Redrive, but makes the records done. They do not count as dropped, since someone has seen to them.
func (p *Partition) Dismiss(chosen []Span, set *Settings) (found []Waiting) {
	found = p.givenUp(chosen, set, func(r *run) bool { return r.claims == 0 })
	p.dismiss(found)
	return found
}

func (p *Partition) dismiss(found []Waiting) {
	p.replace(found, func(w Waiting) Waiting { return w }) // gives each span a run in one pass
	for _, w := range found {
		p.runs.edit(w.Span, func(r *run) { p.set(r, done) })
		p.reasons.forget(w.Span)
	}
}

// givenUp returns the chosen records that are lettered, parked or kept, and that fit. One that rests only because the
// disk is full has deliveries left, and must not be offered for a dismissal.
func (p *Partition) givenUp(chosen []Span, set *Settings, fits func(*run) bool) []Waiting {
	found := p.choose(chosen, func(r *run) bool {
		isKept := r.rests() && set.keeps() && r.tries() >= set.DeliveryLimit
		return (r.due >= Parked || isKept) && fits(r)
	})

	for i := range found {
		found[i].Due = max(found[i].Due, Parked)
	}
	return found
}

// choose returns the chosen records that fit, in at most RedriveMax spans.
func (p *Partition) choose(chosen []Span, fits func(*run) bool) (found []Waiting) {
	if len(chosen) == 0 {
		return nil
	}

	all := p.withShelf(chosen)
	for _, s := range chosen {
		some, _ := all.overlapping(s)
		for _, r := range some {
			isChosen := s.Count == 0 || s.Count == r.Count
			if isChosen && fits(&r) && len(found) < RedriveMax {
				part := Span{max(r.First, s.First), min(r.Last, s.Last), r.Count}
				found = append(found, Waiting{part, r.due, r.base})
			}
		}
	}
	return found
}

// withShelf returns a copy of the runs, with what the shelf has between the first and the last of some spans.
func (p *Partition) withShelf(spans []Span) runs {
	return p.runs.overlaid(p.shelf.runs(Span{First: spans[0].First, Last: spans[len(spans)-1].Last}))
}

// replace gives the records that choose has found a new state, and returns their runs.
func (p *Partition) replace(found []Waiting, with func(Waiting) Waiting) runs {
	top := make(runs, len(found))
	for i, w := range found {
		if _, inRuns := p.runs.overlapping(w.Span); inRuns < w.Len() {
			p.unshelve()
		}
		top[i] = runOf(with(w))
	}

	p.overlay(top)
	p.effects.Freed = true
	return top
}

// LettersClaimable is Claimable for open letters.
func (p *Partition) LettersClaimable(receipts []Span) (ok, staged bool) {
	all := p.withShelf(receipts)
	for _, s := range receipts {
		found, offsets := all.overlapping(s)
		if offsets != s.Len() {
			return false, false
		}

		for _, r := range found {
			if r.due != Lettered || r.Count != s.Count || r.claims >= repeatsMax {
				return false, false
			}
			staged = staged || r.claims > 0
		}
	}
	return true, staged
}
