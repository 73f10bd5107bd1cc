package share

import (
	"maps"
	"slices"
)

// A stray receipt is one that a session has handed out, and whose worker has not finished the record. That worker may
// still claim it, and a stock client's claim has only the topic's name, the offset and the count. If other records have
// taken those offsets meanwhile, the claim would finish one of them (Q2).
//
// One Span covers many strays: their offsets lie in it, and no count is above its own. A count of 0 covers none.

// strayTopicsMax bounds the names in Strays. Those of further topics count for every topic, under AnyTopic.
const (
	strayTopicsMax = 1024
	AnyTopic       = ""
)

// Strays are the stray receipts for records that no longer exist, by the name of their topic. It is a value.
type Strays map[string]Span

// With returns the strays and more.
func (s Strays) With(topic string, more Span) Strays {
	if _, known := s[topic]; !known && len(s) >= strayTopicsMax {
		topic = AnyTopic
	}

	out := Strays{}
	maps.Copy(out, s)
	out[topic] = cover(s[topic], more)
	return out
}

// Without returns the strays less those of the chosen topics.
func (s Strays) Without(chosen func(topic string) bool) Strays {
	s = maps.Clone(s)
	maps.DeleteFunc(s, func(topic string, _ Span) bool { return chosen(topic) })
	return s
}

// Of covers the strays of a topic.
func (s Strays) Of(topic string) Span { return cover(s[topic], s[AnyTopic]) }

// Forgotten are stray receipts that have outlived a group's progress in a topic.
type Forgotten struct {
	// ID is the topic in which all of them still mean their own records, and so do no harm. It is zero if there is none.
	ID [16]byte
	Span
}

// With returns the receipts and more.
func (f Forgotten) With(more Forgotten) Forgotten {
	switch {
	case f.Count == 0:
		return more
	case more.Count == 0:
		return f
	case f.ID != more.ID:
		f.ID = [16]byte{}
	}
	return Forgotten{f.ID, cover(f.Span, more.Span)}
}

// MayBe reports whether one of the receipts may be among the strays that the span covers.
func MayBe(strays Span, receipts []Span) bool {
	return slices.ContainsFunc(receipts, func(r Span) bool {
		return r.Count <= strays.Count && r.First <= strays.Last && strays.First <= r.Last
	})
}

func cover(a, b Span) Span {
	switch {
	case a.Count == 0:
		return b
	case b.Count == 0:
		return a
	}
	return Span{min(a.First, b.First), max(a.Last, b.Last), max(a.Count, b.Count)}
}

// Strays covers the partition's stray receipts from an offset on, and reports whether there are any.
func (p *Partition) Strays(from int64) (Span, bool) {
	s := p.strayReceipts
	for _, r := range p.runs {
		if r.session {
			s = cover(s, r.Span)
		}
	}

	s.First = max(s.First, from)
	s.Count = min(s.Count, CountMax-1) // leaves the next record a delivery that can be claimed
	return s, s.Count > 0 && s.First <= s.Last
}

// Inherit takes over the stray receipts of the state that p replaces.
func (p *Partition) Inherit(old *Partition) { p.strayReceipts, _ = old.Strays(0) }

// Excuse exempts the present deliveries that the spans cover from the delivery limit.
func (p *Partition) Excuse(spans ...Span) {
	for _, s := range spans {
		p.runs.edit(s, func(r *run) {
			if r.Count <= s.Count {
				p.excuse(r)
			}
		})
	}
}

func (p *Partition) excuse(r *run) {
	if r.state == acquired && !r.excused {
		r.excused = true
		p.effects.Changed = true
	}
}
