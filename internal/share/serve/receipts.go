package serve

import (
	"slices"
	"sort"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share"
)

// receiptLocks is for how many lock durations a session remembers a receipt. A lock outlasts its duration when the
// coordinator changes.
const receiptLocks = 4

// receipts are those that a session holds in one partition. Only the coordinator knows which are still current.
type receipts struct {
	tp          share.TP
	epoch       int32
	incarnation int64
	runs        []run // ascending and disjoint
}

type run struct {
	share.Span
	until time.Duration
}

// find returns the index of the first run that ends at or after an offset.
func (r *receipts) find(offset int64) int {
	return sort.Search(len(r.runs), func(i int) bool { return r.runs[i].Last >= offset })
}

// remove forgets the receipts of spans, which ascend, and of earlier deliveries of their offsets.
func (r *receipts) remove(spans []share.Span) {
	var kept []run
	for _, h := range r.runs {
		for len(spans) > 0 && spans[0].Last < h.First {
			spans = spans[1:]
		}

		for _, s := range spans {
			if s.First > h.Last {
				break
			}
			if s.Count < h.Count {
				continue
			}
			if s.First > h.First {
				kept = append(kept, run{share.Span{First: h.First, Last: s.First - 1, Count: h.Count}, h.until})
			}
			h.First = s.Last + 1
		}

		if h.First <= h.Last {
			kept = append(kept, h)
		}
	}
	r.runs = kept
}

// add remembers the receipts of spans, which ascend, in place of any others of their offsets. It forgets those that
// are too old or too many to be current.
func (r *receipts) add(spans []share.Span, now, lock time.Duration) {
	// With the highest count, remove forgets every receipt of these offsets.
	replaced := slices.Clone(spans)
	for i := range replaced {
		replaced[i].Count = share.CountMax
	}
	r.remove(replaced)

	r.runs = slices.DeleteFunc(r.runs, func(h run) bool { return h.until < now })
	for _, s := range spans {
		r.runs = append(r.runs, run{s, now + receiptLocks*lock})
	}

	if len(r.runs) > 2*share.UnfinishedMax {
		sort.SliceStable(r.runs, func(i, j int) bool { return r.runs[i].until > r.runs[j].until })
		r.runs = r.runs[:share.UnfinishedMax]
	}
	sort.Slice(r.runs, func(i, j int) bool { return r.runs[i].First < r.runs[j].First })
}

// settle applies acknowledgements that have succeeded.
func (r *receipts) settle(acks []share.Ack, now, lock time.Duration) {
	var finished []share.Span
	for _, a := range acks {
		if a.Type != share.Renew {
			finished = append(finished, a.Span)
		} else if i := r.find(a.First); i < len(r.runs) {
			r.runs[i].until = now + receiptLocks*lock
		}
	}
	r.remove(finished)
}

func (r *receipts) all(t share.AckType) (acks []share.Ack) {
	for _, h := range r.runs {
		acks = append(acks, share.Ack{Span: h.Span, Incarnation: r.incarnation, Type: t})
	}
	return acks
}

// translate gives well-formed acknowledgements their receipts; false: one is not held.
func (r *receipts) translate(batches []Acks) (acks []share.Ack, ok bool) {
	for _, b := range batches {
		for first := b.First; first <= b.Last; {
			i := r.find(first)
			if i == len(r.runs) || r.runs[i].First > first {
				return nil, false
			}

			t, last := b.Types[0], min(b.Last, r.runs[i].Last)
			if len(b.Types) > 1 { // there is one for each offset, and an Ack takes as many as are equal
				types := b.Types[first-b.First : last-b.First+1]
				t = types[0]
				if n := slices.IndexFunc(types, func(other int8) bool { return other != t }); n > 0 {
					last = first + int64(n) - 1
				}
			}

			acks = append(acks, share.Ack{Span: share.Span{First: first, Last: last, Count: r.runs[i].Count},
				Incarnation: r.incarnation, Type: share.AckType(t)})
			first = last + 1
		}
	}
	return acks, true
}

// wellFormed tests the acknowledgements of one partition. Those of a session must ascend.
func (r *Request) wellFormed(batches []Acks) bool {
	unknown := func(number int8) bool {
		switch share.AckType(number) {
		case share.Gap, share.Accept, share.Release, share.Reject:
			return false
		case share.Renew:
			return !r.Renews
		case share.Return, share.Unsent, share.Excuse, share.Postpone, share.SetAside, share.GiveUp:
			return r.Session
		}
		return true
	}

	from := int64(0)
	for _, b := range batches {
		if b.First < from || b.Last < b.First || b.Last >= share.OffsetMax {
			return false
		}

		typePerOffset := r.Session && int64(len(b.Types)) == b.Len()
		typesFit := len(b.Types) == 1 || typePerOffset
		if !typesFit || slices.ContainsFunc(b.Types, unknown) {
			return false
		}

		if r.Session {
			from = b.Last + 1
		} else if b.Count < 1 || b.Incarnation == 0 {
			return false
		}
	}
	return true
}

// receiptsFor returns a part's acknowledgements as the coordinator takes them, or an error code.
func (x *exchange) receiptsFor(p *part) (acks []share.Ack, code int16) {
	if !x.req.wellFormed(p.acks) {
		return nil, kerr.InvalidRequest.Code
	}

	if x.session == nil {
		for _, b := range p.acks {
			acks = append(acks, share.Ack{Span: b.Span, Incarnation: b.Incarnation, Type: share.AckType(b.Types[0]),
				Remark: b.Remark})
		}
		return acks, 0
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	if r := x.session.held[p.Key]; r != nil && r.epoch == p.led.Epoch {
		if acks, ok := r.translate(p.acks); ok {
			for i := range acks {
				if acks[i].Type == share.Release && x.req.Epoch == finalEpoch {
					acks[i].Type = share.Leave
				}
			}
			return acks, 0
		}
	}
	return nil, kerr.InvalidRecordState.Code
}

// remember hands the acquired records to the session; false: it has ended.
func (x *exchange) remember() bool {
	s := x.session
	if s == nil {
		return true
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	if s.held == nil {
		return false
	}

	for _, p := range x.parts {
		if len(p.Acquired) == 0 {
			continue
		}

		r := s.held[p.Key]
		if r == nil || r.epoch != p.led.Epoch || r.incarnation != p.Incarnation {
			r = &receipts{tp: p.tp(), epoch: p.led.Epoch, incarnation: p.Incarnation}
			s.held[p.Key] = r
		}
		r.add(p.Acquired, x.c.Clock.Mono(), x.lock())
	}
	return true
}

// acknowledged updates the session's receipts once the coordinator has applied acks; under mu.
func (x *exchange) acknowledged(p *part, acks []share.Ack) {
	if x.session == nil {
		return
	}

	if r := x.session.held[p.Key]; r != nil {
		r.settle(acks, x.c.Clock.Mono(), x.lock())
		if len(r.runs) == 0 {
			delete(x.session.held, p.Key)
		}
	}
}

func (x *exchange) lock() time.Duration { return time.Duration(x.resp.LockMs) * time.Millisecond }
