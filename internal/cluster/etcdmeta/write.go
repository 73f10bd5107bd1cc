package etcdmeta

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	etcderrors "go.etcd.io/etcd/server/v3/etcdserver/errors"
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"sekali/internal/cluster/metacheck"
	"sekali/meta"
)

// slots hands out this node's hidden keys, one to each write in flight.
type slots struct {
	mu   sync.Mutex
	free []int
	made int
}

func (p *slots) take() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := len(p.free); n > 0 {
		slot := p.free[n-1]
		p.free = p.free[:n-1]
		return slot
	}
	p.made++
	return p.made
}

func (p *slots) give(slot int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free = append(p.free, slot)
}

// proposal is one transaction on its way through raft, which may lose, delay or repeat it. It applies only while its
// slot is unchanged, and writes its token there: of all copies one applies, and the others find the token.
type proposal struct {
	slot    []byte
	slotRev int64
	seal    metacheck.Seal
	start   []byte         // the start key, if this write is to put it
	token   string         // the encoded seal
	txn     *pb.TxnRequest // the caller's conditions and operations
	unsure  bool           // a copy that compares with slotRev may still be on its way
}

// write applies ops if conds hold. Without ops it takes a revision all the same.
func (s *Store) write(ctx context.Context, conds []meta.Cond, ops []meta.Op) (meta.Outcome, error) {
	slot := s.slots.take()
	defer s.slots.give(slot)

	p := s.newProposal(slot)
	p.txn = p.translate(conds, ops)
	if got, err := s.srv.KV().Range(ctx, p.slot, nil, mvcc.RangeOptions{}); err == nil && len(got.KVs) > 0 {
		p.slotRev = got.KVs[0].ModRevision
	}

	for patience := s.cfg.Election; s.awaitLeader(ctx); {
		response, err := s.propose(ctx, p.request(), patience)
		if err == nil {
			if out, done := p.outcome(response); done {
				if out.Applied {
					s.marked.Store(true)
				}
				return out, nil
			}
			continue
		}

		if errors.Is(err, etcderrors.ErrRequestTooLarge) && !p.unsure {
			return meta.Outcome{}, fmt.Errorf("%w: %w", meta.ErrInvalid, err)
		}
		p.unsure = true
		patience = min(patience+patience/2, 8*s.cfg.Election)
		s.sleep(ctx, pause)
	}

	if p.unsure {
		return meta.Outcome{}, fmt.Errorf("%w: %w", meta.ErrUnknown, s.ended(ctx))
	}
	return meta.Outcome{}, s.ended(ctx)
}

// startKeys bounds the start keys of one node.
const startKeys = 61

func (s *Store) newProposal(slot int) *proposal {
	v := s.cache.now.Load()
	p := &proposal{slot: fmt.Appendf(nil, "%s%d/%d", slotPrefix, s.cfg.NodeID, slot), seal: metacheck.Seal{
		Writer: uint64(s.srv.MemberID()), Rev: etcdRev(v.rev), Digest: v.digest,
		Members: metacheck.SumMembers(s.srv.Cluster().Members()),
	}}
	_, _ = rand.Read(p.seal.Token[:]) // never fails
	if !s.marked.Load() {
		p.start = fmt.Appendf(nil, "%s%d/%d", metacheck.StartPrefix, s.cfg.NodeID, v.rev%startKeys)
	}
	return p
}

// awaitLeader is false when ctx ends first.
func (s *Store) awaitLeader(ctx context.Context) bool {
	for {
		changed := s.srv.LeaderChangedNotify()
		if ctx.Err() != nil || s.srv.Lead() != 0 {
			return ctx.Err() == nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// propose gives up as soon as another leader is elected; etcd itself would wait for the dead one for six seconds.
func (s *Store) propose(ctx context.Context, request *pb.TxnRequest, patience time.Duration) (*pb.TxnResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	changed := s.srv.LeaderChangedNotify()
	if s.srv.Leader() != s.srv.MemberID() {
		defer s.cfg.Clock.AfterFunc(patience, cancel).Stop() // the way to the leader loses messages without notice
	}
	go func() {
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	}()

	return s.srv.Txn(ctx, request)
}

// translate returns the caller's conditions and operations as a transaction of etcd, which ends by putting the seal
// into the slot. It completes the seal on the way.
func (p *proposal) translate(conds []meta.Cond, ops []meta.Op) *pb.TxnRequest {
	txn := &pb.TxnRequest{}
	for _, c := range conds {
		key, rev := []byte(keyPrefix+c.Key), int64(c.Rev)
		if rev > 0 {
			rev = etcdRev(c.Rev)
		}
		txn.Compare = append(txn.Compare, changedAt(key, rev))
		txn.Failure = append(txn.Failure, get(key))
	}

	for _, op := range ops {
		key := []byte(keyPrefix + op.Key)
		request := put(key, op.Value)
		if op.Value == nil {
			request.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: key}}
		}
		txn.Success = append(txn.Success, request)
		p.seal.Ops.Add(key, op.Value, op.Value == nil)
	}
	if p.start != nil {
		txn.Success = append(txn.Success, put(p.start, p.seal.Token[:]))
		p.seal.Ops.Add(p.start, p.seal.Token[:], false)
	}

	p.token = string(p.seal.Encode(p.slot))
	txn.Success = append(txn.Success, put(p.slot, []byte(p.token)))
	return txn
}

// request wraps the transaction in a test of the slot, so that at most one of its copies applies.
func (p *proposal) request() *pb.TxnRequest {
	txn := &pb.TxnRequest{Compare: p.txn.Compare, Success: p.txn.Success, Failure: p.txn.Failure}
	if p.unsure {
		// A rejection must be final, so it spends the slot: an earlier copy may arrive when the conditions hold.
		txn.Failure = append(txn.Failure[:len(txn.Failure):len(txn.Failure)], put(p.slot, nil))
	}
	return &pb.TxnRequest{
		Compare: []*pb.Compare{changedAt(p.slot, p.slotRev)},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: txn}}},
		Failure: []*pb.RequestOp{get(p.slot)},
	}
}

// outcome reads a response. If it is not done, no copy has applied or ever will, and p is ready to be sent again.
func (p *proposal) outcome(response *pb.TxnResponse) (out meta.Outcome, done bool) {
	// The slot has changed: by an earlier copy of this write, if it has the token, or else by another write.
	if !response.Succeeded {
		p.slotRev, p.unsure = 0, false
		for _, kv := range response.Responses[0].GetResponseRange().GetKvs() {
			if string(kv.Value) == p.token {
				return meta.Outcome{Applied: true, Rev: revOf(kv.ModRevision)}, true
			}
			p.slotRev = kv.ModRevision
		}
		return meta.Outcome{}, false
	}

	txn := response.Responses[0].GetResponseTxn()
	out = meta.Outcome{Applied: txn.Succeeded, Rev: revOf(response.Header.Revision)}
	for _, r := range txn.Responses {
		for _, kv := range r.GetResponseRange().GetKvs() {
			out.Now = append(out.Now, itemOf(kv))
		}
	}
	return out, true
}

// changedAt holds if the key's last change is etcd's revision rev; 0: if it does not exist.
func changedAt(key []byte, rev int64) *pb.Compare {
	return &pb.Compare{
		Key: key, Target: pb.Compare_MOD, Result: pb.Compare_EQUAL,
		TargetUnion: &pb.Compare_ModRevision{ModRevision: rev},
	}
}

func get(key []byte) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key}}}
}

func put(key, value []byte) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: value}}}
}
