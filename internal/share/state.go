package share

import (
	"cmp"
	"math"
	"slices"
)

// State is the record of a settled Partition. Staged records are stored as what they were before.
type State struct {
	*Partition
	Native bool // as in Group, in case that record is lost
}

// Bits that are stored with the state of a run. Those from timedBit on need version 1.
const (
	sessionBit = 4 << iota
	excusedBit
	timedBit  // the time and the base follow
	reasonBit // the reason follows; an empty one is the last one again
)

// reasonsBytesMax keeps a State within a batch. Further reasons are lost if the coordinator changes.
const reasonsBytesMax = 128 << 10

// Extended reports whether the State has version 1 or later, which 0.3.0 cannot read.
func (p *Partition) Extended() bool {
	if len(p.held.chunks) > 0 {
		return true
	}
	return p.extensible && (p.runTimes || p.dropped > 0 || p.shelf.bounds != bounds{} ||
		slices.ContainsFunc(p.runs, func(r run) bool { return r.timed() || r.reason != "" }))
}

// timed reports whether a run is stored with timedBit.
func (r *run) timed() bool { return r.storedTime() != 0 || r.base != 0 }

// storedTime is the time that follows timedBit. A ripe run is stored as one whose time has come, and ripens again after
// a load.
func (r *run) storedTime() int64 {
	if r.state == available && !r.rests() {
		return cmp.Or(r.due, r.ripe)
	}
	return r.due
}

func (b *bounds) fields() []*int64 {
	return []*int64{&b.first, &b.next, &b.takenDue, &b.takenOffset, &b.floor, &b.records}
}

func bitIf(set bool, bit int64) int64 {
	if set {
		return bit
	}
	return 0
}

// Encode implements Value.
func (s *State) Encode() []byte {
	extended := s.Extended()
	version := bitIf(extended, 1)
	if len(s.held.chunks) > 0 {
		version = heldStateVersion
	}

	b := append(make([]byte, 0, 32+6*len(s.runs)+3*len(s.held.chunks)), 0, byte(version), flags(s.Native, s.committed))
	b = be.AppendUint32(be.AppendUint64(b, uint64(s.incarnation)), uint32(s.epoch))
	b = appendSpanAfter(appendNumbers(b, s.end), s.strayReceipts, 0)

	if extended {
		b = appendNumbers(b, s.dropped)
		for _, n := range s.shelf.fields() {
			b = appendNumbers(b, *n)
		}
	}
	if version == heldStateVersion {
		b = s.held.appendPages(b)
	}

	next := int64(0)
	reason, reasonBytes := "", 0
	for i := range s.runs {
		r := &s.runs[i]
		timed := extended && r.timed()
		reasoned := extended && r.reason != "" && reasonBytes < reasonsBytesMax
		kind := int64(r.state) | bitIf(r.session, sessionBit) | bitIf(r.excused, excusedBit) | bitIf(timed, timedBit) |
			bitIf(reasoned, reasonBit)

		b = appendNumbers(appendSpanAfter(b, r.Span, next), kind)
		next = r.Last + 1

		if timed {
			b = appendNumbers(b, r.storedTime(), int64(r.base))
		}
		if reasoned && r.reason == reason {
			b = appendText(b, "")
		} else if reasoned {
			b = appendText(b, r.reason)
			reason = r.reason
			reasonBytes += len(r.reason)
		}
	}

	return b
}

// readState leaves the shelf and the held records without their pages.
func readState(r *reader, tp TP, version int64) *State {
	extended := version >= 1
	s := &State{Partition: &Partition{TP: tp, extensible: extended}}
	s.Native, s.committed = r.flags()
	s.incarnation = int64(r.fixed(8))
	s.epoch = int32(r.fixed(4))
	s.end = r.number(OffsetMax)
	s.strayReceipts = r.span(new(int64))

	kindMax := int64(2*excusedBit - 1)
	if extended {
		s.dropped = r.number(math.MaxInt64)
		kindMax = 2*reasonBit - 1
		for _, n := range s.shelf.fields() {
			*n = r.number(OffsetMax)
		}
	}
	if version == heldStateVersion {
		s.held.readPages(r)
	}

	for next, reason := int64(0), ""; r.more(); {
		span, kind := r.span(&next), r.number(kindMax)
		st := status{state: state(kind % sessionBit), session: kind&sessionBit != 0, excused: kind&excusedBit != 0}
		if kind&timedBit != 0 {
			st.due, st.base = r.number(Lettered), int16(r.number(int64(span.Count)))
		}
		if kind&reasonBit != 0 {
			if text := r.text(); text != "" {
				reason = text
			}
			st.reason = reason
		}

		noReceiptLeft := st.state == available && span.Count == CountMax
		neverDelivered := st.state != available && span.Count == 0
		if next > s.end || noReceiptLeft || neverDelivered {
			r.fail()
		}
		s.runs = append(s.runs, run{span, st})
	}

	s.extensible = s.Extended()
	return s
}

// Fields implements Value.
func (s *State) Fields(add func(string, any)) {
	add("incarnation", s.incarnation)
	add("leader_epoch", s.epoch)
	if s.shelf.records == 0 && len(s.held.chunks) == 0 { // otherwise only the pages tell
		add("start_offset", s.Progress().Start)
	}
	add("end_offset", s.end)

	var spans [done][]Span
	for _, r := range s.runs {
		if !r.waits() {
			spans[r.state] = appendSpan(spans[r.state], r.Span)
		}
	}
	for i, name := range []string{"available", "acquired", "rejected", "over_limit"} {
		add(name, FormatReceipts(spans[i]))
	}

	if s.Extended() {
		add("waiting", formatWaiting(s.Whole().Waiting))
		add("records_in_pages", s.shelf.records)
		add("dropped", s.dropped)
	}
	if n := len(s.held.chunks); n > 0 {
		add("pages_of_held_records", n)
	}
}
