package broker

import (
	"sekali/internal/cluster"

	"github.com/twmb/franz-go/pkg/kerr"
)

// confirmRanges lets OFFSET_OUT_OF_RANGE stand only where the ISR confirms the leader epoch in time (R20). A leader
// that was replaced unknowingly lacks its successor's offsets, and would make a consumer reset its position.
func (f *fetch) confirmRanges() {
	s := f.c.s
	var doubted []int
	for i := range f.parts {
		if f.parts[i].code == kerr.OffsetOutOfRange.Code {
			doubted = append(doubted, i)
		}
	}
	if doubted == nil {
		return
	}

	f.slot.quota.Pause()
	defer f.slot.quota.Resume()

	type result struct {
		part *fetchPart
		err  error
	}

	// There is room for every result, so that one which comes after the wait has ended blocks nobody.
	results := make(chan result, len(doubted))

	// Each partition gets a retriable error first, and its own back only with the confirmation.
	for _, i := range doubted {
		p := &f.parts[i]
		p.code = kerr.NotLeaderForPartition.Code
		s.unread.Refused(p.topic, f.wants[i].Partition)
		tp := cluster.TP{Topic: p.topic.ID, Partition: f.wants[i].Partition}
		if l := s.core.Replicas().Leader(tp); l == nil || (!l.Writable() && s.core.View().LacksMember(tp)) {
			results <- result{p, kerr.NotLeaderForPartition} // no round ends without that member
			continue
		}
		s.core.Replicas().Confirm(tp, p.epoch, func(err error) { results <- result{p, err} })
	}

	late := make(chan struct{})
	defer s.clk.AfterFunc(commitWaitMax, func() { close(late) }).Stop()
	for range doubted {
		select {
		case r := <-results:
			if r.err == nil {
				r.part.code = kerr.OffsetOutOfRange.Code
			}
		case <-late:
			return
		case <-s.stopped:
			return
		}
	}
}
