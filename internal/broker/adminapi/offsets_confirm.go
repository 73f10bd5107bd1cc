package adminapi

import (
	"time"

	"sekali/internal/cluster"
)

// confirmWaitMax is how long ListOffsets waits for the followers, before it sends its client to look for the leader.
const confirmWaitMax = time.Second

// confirmLeader reports whether this node of a cluster leads a partition, and its ISR says so in time. Then no later
// leader has committed anything before the call. ListOffsets does that for a topic that has fronttag.Mark.
func (s *Handlers) confirmLeader(topic string, partition int32) bool {
	t := s.store.Catalog().ByName[topic]
	if t == nil {
		return false
	}

	tp := cluster.TP{Topic: t.ID, Partition: partition}
	l := s.core.Replicas().Leader(tp)
	if l == nil || !l.Writable() && s.core.View().LacksMember(tp) { // no round ends without that member
		return false
	}

	confirmed := make(chan bool, 2) // room for both results, so that the later one blocks nobody
	s.core.Replicas().Confirm(tp, l.Epoch, func(err error) { confirmed <- err == nil })
	defer s.clk.AfterFunc(confirmWaitMax, func() { confirmed <- false }).Stop()
	select {
	case ok := <-confirmed:
		return ok
	case <-s.stopped:
		return false
	}
}
