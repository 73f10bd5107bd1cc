package clock

import (
	"cmp"
	"math"
	"slices"
)

// trim joins two lines, other than the own one, if there are too many; under mu. Their dates get younger, by no more
// than the time in which the two ran. It takes the neighbours for which that is the least share of their age, so the
// history is exact for recent dates and coarse for old ones.
func (k *Calm) trim() {
	if len(k.lines) <= linesMax {
		return
	}

	past := k.lines[:len(k.lines)-1]
	slices.SortFunc(past, func(a, b Line) int { return cmp.Compare(a.From, b.From) })

	now := k.passed()
	best, least := 1, math.Inf(1)
	for i := 1; i < len(past); i++ {
		a, b := past[i-1], past[i]
		began, ended := min(a.From-a.Offset, b.From-b.Offset), max(a.ended(), b.ended())
		share := float64(ended-began+1) / float64(max(now-ended, 1))
		if share < least {
			best, least = i, share
		}
	}

	k.dropWitnesses(past[best-1].Offset)
	k.dropWitnesses(past[best].Offset)
	past[best-1] = joined(past[best-1], past[best])
	k.lines = slices.Delete(k.lines, best, best+1)
}

// ended returns the passed time at which a line showed its last date.
func (l Line) ended() int64 { return l.shown(l.To+LineMargin) - LineMargin }

// joined returns a line by which no date is older than it is by a or by b.
func joined(a, b Line) Line {
	return Line{
		Offset: min(a.Offset, b.Offset),
		From:   min(a.From, b.From),
		To:     max(a.To, b.To),
		Seen:   min(a.Seen, b.Seen),
		By:     max(a.ended(), b.ended()) + LineMargin,
	}
}

// boundJoined sets By on the lines that release 0.4.0 has joined. Without it, they seem to show their last dates after
// the passed time at which the history was taken.
func (k *Calm) boundJoined(taken int64) {
	for i, l := range k.lines[:len(k.lines)-1] {
		if l.ended() > taken+LineMargin {
			k.lines[i].By = taken + LineMargin
		}
	}
}
