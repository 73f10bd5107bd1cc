package mirrorapi

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/coord"
	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/engine"
	"sekali/internal/front/fronttag"
	"sekali/internal/storage/plog"
)

const (
	// holdMax is how long commits wait for a mirror that does not come back.
	holdMax = 2 * time.Second
	// restFactor times the length of a hold must pass before the next, so that readers cannot stop all commits.
	restFactor = 3
)

// listOffsets lists the offsets after a hold has begun, or before it is released.
func (s *Handlers) listOffsets(r *api.Request, next api.Handler) kmsg.Response {
	req := r.Msg.(*kmsg.ListOffsetsRequest)
	asked, tagged := fronttag.HoldOf(&req.UnknownTags)
	if !tagged {
		return next(r)
	}

	held := s.guard.May(r.Caller, auth.Read, auth.Topic, engine.TxnTopic)
	if held && !asked.Release {
		held = s.holds.begin(asked.Token, req)
	}
	resp := next(r).(*kmsg.ListOffsetsResponse)
	if held && asked.Release {
		held = s.holds.release(asked.Token)
	}
	fronttag.AttachHeld(&resp.UnknownTags, held)
	return resp
}

// holds is the one hold that a node grants at a time.
type holds struct {
	node *api.Node

	mu          sync.Mutex
	token       uint64
	shards      []*coord.Hold // nil: released
	began, next time.Duration // next: when another may begin
}

// shard is a partition of __transaction_state that the node leads.
type shard struct {
	log   *plog.Log
	epoch int32 // of its coordinator
}

// shardsOf returns the shards that a request names, or nil unless the node leads them all.
func (h *holds) shardsOf(req *kmsg.ListOffsetsRequest) map[int32]shard {
	shards := map[int32]shard{}
	for _, t := range req.Topics {
		if t.Topic != engine.TxnTopic {
			continue
		}
		for _, p := range t.Partitions {
			l, code := h.node.Topology.Log(t.Topic, p.Partition, p.CurrentLeaderEpoch)
			if code != 0 {
				return nil
			}
			shards[p.Partition] = shard{l, l.Epoch()}
		}
	}
	return shards
}

// begin starts a hold on the shards that a request names. It reports whether new decisions now wait, and every earlier
// one is complete below the high watermark.
func (h *holds) begin(token uint64, req *kmsg.ListOffsetsRequest) bool {
	shards, now := h.shardsOf(req), h.node.Config.Clock.Mono()
	outcomes := make(chan error, len(shards))
	report := func(err error) { outcomes <- err }

	h.mu.Lock()
	if len(shards) == 0 || now < h.next {
		h.mu.Unlock()
		return false
	}
	h.token = token
	h.shards = nil

	// No other hold may begin until the longest possible one and the pause after it have passed, in case the mirror does
	// not come back. release shortens that time.
	h.began, h.next = now, now+(1+restFactor)*holdMax
	for partition, s := range shards {
		h.shards = append(h.shards, h.node.Engine.Txns().Hold(int(partition), s.epoch, holdMax, report))
	}
	h.mu.Unlock()

	// Wait for every shard to hold, and then for all that its log has by then to be committed.
	if h.await(outcomes, now+holdMax) {
		for _, s := range shards {
			at := s.log.Offsets()
			if at.High < at.End {
				s.log.Hasten()
			}
			s.log.AfterCommitted(s.epoch, at.End, &plog.Waiter{Fn: report})
		}
		if h.await(outcomes, now+holdMax) {
			return true
		}
	}

	h.release(token)
	return false
}

// release ends a hold and reports whether it has lasted until now.
func (h *holds) release(token uint64) bool {
	now := h.node.Config.Clock.Mono()
	h.mu.Lock()
	shards := h.shards
	if shards == nil || token != h.token {
		h.mu.Unlock()
		return false
	}
	h.shards = nil
	h.next = min(h.next, now+restFactor*(now-h.began))
	h.mu.Unlock()

	outcomes := make(chan error, len(shards))
	for _, s := range shards {
		s.Release(func(err error) { outcomes <- err })
	}
	return h.await(outcomes, now+holdMax)
}

// await reports whether as many outcomes as the channel can buffer arrive in time, and are all nil.
func (h *holds) await(outcomes chan error, deadline time.Duration) bool {
	clk, late := h.node.Config.Clock, make(chan struct{})
	defer clk.AfterFunc(deadline-clk.Mono(), func() { close(late) }).Stop()
	for range cap(outcomes) {
		select {
		case err := <-outcomes:
			if err != nil {
				return false
			}
		case <-late:
			return false
		case <-h.node.Stopped:
			return false
		}
	}
	return true
}
