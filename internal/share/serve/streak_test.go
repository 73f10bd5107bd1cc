package serve

import (
	"slices"
	"testing"
	"time"

	"sekali/internal/share"
)

// rotation is a queue of three partitions, with a worker that accepts and takes one record at a time.
type rotation struct {
	*world
	empty   [3]bool
	current int32
	fetched int // partitions in all calls
}

func newRotation(w *world) *rotation {
	r := &rotation{world: w}
	w.put(0)
	w.leader.c.Call = r.call
	return r
}

func (r *rotation) call(c share.Call, done func(share.Reply)) {
	var reply share.Reply
	granted := false
	for _, in := range c.Parts {
		out := share.PartReply{Incarnation: 1, Next: -1, Ahead: 100}
		if in.Fetch {
			r.fetched++
		}
		if in.Fetch && !granted && !r.empty[in.Partition] {
			out.Grants, granted = []share.Span{{Count: 1}}, true
		}
		reply.Parts = append(reply.Parts, out)
	}
	done(reply)
}

// next returns the partition of the next job.
func (r *rotation) next() int32 {
	req := fetch("", 0)
	req.MaxRecords, req.Load = 1, share.Busy
	req.Parts = []Asked{{}, {Key: Key{Partition: 1}}, {Key: Key{Partition: 2}}}
	req.Parts[r.current].Acks = []Acks{{Span: share.Span{Count: 1}, Incarnation: 1, Types: []int8{int8(share.Accept)}}}

	parts := r.leader.Serve(r.t.Context(), req).Parts
	if !slices.ContainsFunc(parts, func(p Result) bool { return p.Partition == r.current && p.AckCode == 0 }) {
		r.t.Fatalf("the accept is not confirmed: %+v", parts)
	}

	i := slices.IndexFunc(parts, func(p Result) bool { return len(p.Acquired) > 0 })
	if i < 0 {
		r.t.Fatalf("nothing is granted: %+v", parts)
	}
	r.current = parts[i].Partition
	return r.current
}

func TestNoPartitionStarvesBehindAStreak(t *testing.T) {
	for job, length := range map[time.Duration]int{0: 1 + streakGrants, streakFor / 5: 5, time.Second: 1} {
		scripted(t, func(w *world) {
			r := newRotation(w)
			for n := range 7 * length {
				if got, want := r.next(), int32(n/length%3); got != want {
					w.t.Fatalf("job %d of %v is of partition %d, want %d", n, job, got, want)
				}
				time.Sleep(job)
			}
		})
	}
}

func TestAStreakSparesTheOtherPartitionsUntilItRunsDry(t *testing.T) {
	scripted(t, func(w *world) {
		r := newRotation(w)
		r.next()
		r.next()
		w.expect(r.fetched, "4")

		r.empty[0] = true
		w.expect(r.next(), "1")
	})
}

func TestARecordThatComesAloneGetsBetweenTwoStreaks(t *testing.T) {
	scripted(t, func(w *world) {
		r, began := newRotation(w), time.Now()

		// Records keep coming for partitions 0 and 1, out of phase. Partition 2 grants only if it is the first to.
		arrives := [3]time.Duration{0, streakFor / 2, 2 * streakFor}
		w.leader.c.Call = func(c share.Call, done func(share.Reply)) {
			reply, granted := share.Reply{Parts: make([]share.PartReply, len(c.Parts))}, false
			for i, in := range c.Parts {
				reply.Parts[i].Next = -1
				if time.Since(began) >= arrives[in.Partition] && (in.Partition != 2 || !granted) {
					reply.Parts[i].Grants, granted = []share.Span{{Count: 1}}, true
					if in.Partition == 2 {
						break
					}
				}
			}
			done(reply)
		}

		for r.next() != 2 {
			if time.Since(began) > arrives[2]+streakFor {
				w.t.Fatal("partition 2 has waited for more than one streak")
			}
			time.Sleep(time.Millisecond)
		}
	})
}
