package patch

import (
	"errors"

	"sekali/batch"
	"sekali/segment"
)

// RecentGaps returns the gaps of an Undecided copy in the file that holds an offset, from that offset on. The
// first may begin below it, and is Closed if a range was given up and Trim has not followed.
func (c *Files) RecentGaps(from int64) (gaps []*Gap, err error) {
	bases, err := c.bases()
	i := floor(bases, from)
	if err != nil || i < 0 {
		return nil, err
	}

	s, err := c.scanAt(bases, i)
	if err != nil {
		return nil, err
	}
	s.seek(from)
	found, err := s.gaps()

	for _, g := range found {
		wanted := g.Next > max(from, c.High)
		if g.Closed() {
			wanted = s.filled && g.First >= from && g.Loose()
		}
		if !wanted {
			continue
		}

		if g.before < 0 && g.First > c.Start {
			g.before = c.readEpoch(g.First - 1)
		}
		if g.tail && !g.last {
			g.after = c.readEpoch(g.Next)
		}
		gaps = append(gaps, g)
		err = errors.Join(err, c.lookBehind(g, bases, i))
	}
	return gaps, errors.Join(err, s.close())
}

// lookBehind searches the files after bases[i] for the first sound batch behind a gap, so that Gap.Inner can answer.
func (c *Files) lookBehind(g *Gap, bases []int64, i int) error {
	for i++; i < len(bases) && !g.Inner(); i++ {
		s, err := c.scanAt(bases, i)
		if err != nil {
			return err
		}

		next, err := s.walk(func(_ int64, v batch.View) bool { g.later = new(v.LeaderEpoch()); return false })
		if next != nil && next.Followed() {
			g.later = &next.after
		}
		if err = errors.Join(err, s.close()); err != nil {
			return err
		}
	}
	return nil
}

func (c *Files) readEpoch(offset int64) int32 {
	p, _ := c.Read(offset, offset+1, 1) // what cannot be read has no epoch
	return p.Epoch()
}

// Epoch is the leader epoch of the first batch, or -1.
func (p *Piece) Epoch() int32 {
	if len(p.Data) < batch.HeaderLen {
		return -1
	}
	return batch.View(p.Data).LeaderEpoch()
}

// Borders is the leader epochs of the batches before and behind a gap; -1: not known.
type Borders struct{ Before, After int32 }

// Followed reports whether the copy has a sound batch right behind a gap.
func (g *Gap) Followed() bool { return g.after >= 0 }

// Inner reports whether the copy has a sound batch anywhere behind a Recent gap. A gap ends with its file, but the
// damage may go on in the next.
func (g *Gap) Inner() bool { return g.Followed() || g.later != nil }

// Padded reports whether what is left of a gap is the unused end of a file, which a recovery removes without Trim.
func (g *Gap) Padded() bool { return g.Torn && g.tail && !g.kept }

// EpochBehind returns Borders.After of another copy, whose epochs theirs reads. Where that copy is damaged right behind
// the gap, the same epoch at a later batch shows that it had this copy's.
func (c *Files) EpochBehind(g *Gap, theirs func(offset int64) int32) int32 {
	offset := g.Next
	for range sectorLen/batch.HeaderLen + 2 { // enough batches to get past one damaged sector
		own, _ := c.Read(offset, offset+1, 1) // what cannot be read has no epoch
		if own.Epoch() < 0 {
			break
		}
		if epoch := theirs(offset); epoch == own.Epoch() {
			return g.after
		} else if epoch >= 0 {
			break
		}
		offset = batch.View(own.Data).LastOffset() + 1
	}
	return -1
}

// NeedsBefore reports whether Borders.Before decides about another copy's batches.
func (g *Gap) NeedsBefore(p *Piece) bool { return g.before >= 0 && p.Epoch() > g.before }

// NeedsBorders reports whether the epoch of another copy's batches is not enough to place them in a gap.
func (g *Gap) NeedsBorders(p *Piece) bool {
	epoch := p.Epoch()
	return g.Recent && g.Followed() && epoch >= 0 && (epoch != g.before || epoch != g.after)
}

// bridges reports whether a batch of another copy lies between this copy's batches around a Recent gap. Two logs that
// have the same epoch at an offset are equal up to there.
func (c *Files) bridges(g *Gap, v batch.View, theirs *Borders) bool {
	own := Borders{v.LeaderEpoch(), v.LeaderEpoch()}
	if theirs == nil {
		theirs = &own
	}

	sameBefore := g.before >= 0 && (g.before == own.Before || g.before == theirs.Before)
	sameAfter := g.after >= 0 && (g.after == own.After || g.after == theirs.After)
	sameLater := g.later != nil && *g.later == own.After
	return (g.First == c.Start || sameBefore) && (sameAfter || sameLater)
}

// classify sets Recent and Torn of a gap that measure has found. Both can hold only above the stored high watermark of
// an Undecided copy.
func (s *scanner) classify(g *Gap) {
	g.Recent = s.c.Undecided && g.First >= s.c.High
	if !g.Recent {
		return
	}

	to := g.to
	if g.last {
		g.Next, g.Short = g.First+1, false
	}
	if g.tail {
		to = g.pos + lengthOf(s.f.bytes(g.pos, batch.HeaderLen))
	}

	complete, _ := segment.Complete(s.f, g.pos, to, s.size) // s.f keeps the error
	if s.filled && g.tail && !g.last && !g.Closed() {       // behind a range that was given up, the rest has no header
		complete = true
	}
	g.Torn = (g.fresh || !complete) && g.First >= s.c.Flushed
}
