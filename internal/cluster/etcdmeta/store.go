package etcdmeta

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"sekali/meta"
)

// ErrFull rejects a transaction that would add keys to a store that has reached its quota.
var ErrFull = errors.New("the cluster's metadata store is full")

// limited are the keys that users add. All others keep the cluster running or free space, and are always written.
var limited = []string{"topic/", "part/", "config/", "acl/", "scram/"}

// Barrier implements meta.MetadataStore. It waits for a quorum until ctx ends.
func (s *Store) Barrier(ctx context.Context) (meta.Rev, error) {
	_, rev, err := s.Snapshot(ctx)
	return rev, err
}

// Snapshot implements meta.MetadataStore. It waits for a quorum until ctx ends.
func (s *Store) Snapshot(ctx context.Context) (*meta.State, meta.Rev, error) {
	ctx, leave, err := s.enter(ctx)
	if err != nil {
		return nil, 0, err
	}
	defer leave()

	for {
		got, err := s.srv.Range(ctx, &pb.RangeRequest{Key: []byte(slotPrefix), CountOnly: true})
		if err == nil {
			if v := s.cache.await(ctx, revOf(got.Header.Revision)); v != nil {
				return v.state, v.rev, nil
			}
		}
		if !s.sleep(ctx, pause) {
			return nil, 0, s.ended(ctx)
		}
	}
}

// Watch implements meta.MetadataStore. It outlasts elections and the loss of a quorum. Deleting a key that does not
// exist leaves no operation in its Change, which may then be empty.
func (s *Store) Watch(ctx context.Context, after meta.Rev) (<-chan meta.Change, error) {
	ctx, leave, err := s.enter(ctx)
	if err != nil {
		return nil, err
	}
	if _, _, ok := s.cache.next(after); !ok {
		leave()
		return nil, fmt.Errorf("%w: changes above %d", meta.ErrCompacted, after)
	}

	out := make(chan meta.Change)
	go func() {
		defer leave()
		defer close(out)
		s.cache.watch(ctx, after, out)
	}()
	return out, nil
}

// Txn implements meta.MetadataStore. It tries until ctx ends, and returns when Watch has the outcome's revision.
func (s *Store) Txn(ctx context.Context, conds []meta.Cond, then []meta.Op) (meta.Outcome, error) {
	ctx, leave, err := s.enter(ctx)
	if err != nil {
		return meta.Outcome{}, err
	}
	defer leave()

	if err := validate(conds, then); err != nil {
		return meta.Outcome{}, err
	}
	if len(then) == 0 {
		return s.test(ctx, conds)
	}

	if s.checkQuota(then) != nil {
		// Space that another node has just freed counts.
		if _, err := s.Barrier(ctx); err != nil {
			return meta.Outcome{}, err
		}
		if err := s.checkQuota(then); err != nil {
			return meta.Outcome{}, err
		}
	}

	out, err := s.write(ctx, conds, then)
	if err == nil {
		s.cache.await(ctx, out.Rev)
		fromCache(out.Now, s.cache.now.Load())
	}
	return out, err
}

func validate(conds []meta.Cond, ops []meta.Op) error {
	if len(ops) > meta.OpsMax || len(conds) > meta.OpsMax {
		return fmt.Errorf("%w: more than %d operations or conditions", meta.ErrInvalid, meta.OpsMax)
	}

	seen := make(map[string]bool, len(ops))
	for _, op := range ops {
		if op.Key == "" || len(op.Key) > meta.KeyBytesMax || len(op.Value) > meta.ValueBytesMax {
			return fmt.Errorf("%w: key of %d bytes, value of %d", meta.ErrInvalid, len(op.Key), len(op.Value))
		}
		if seen[op.Key] {
			return fmt.Errorf("%w: key %q occurs twice", meta.ErrInvalid, op.Key)
		}
		seen[op.Key] = true
	}

	size := sizeOf(ops)
	for _, c := range conds {
		size += int64(len(c.Key))
	}
	if size > txnBytesMax {
		return fmt.Errorf("%w: larger than %d bytes", meta.ErrInvalid, txnBytesMax)
	}
	return nil
}

// test evaluates conditions without a write.
func (s *Store) test(ctx context.Context, conds []meta.Cond) (meta.Outcome, error) {
	state, rev, err := s.Snapshot(ctx)
	if err != nil {
		return meta.Outcome{}, err
	}

	out := meta.Outcome{Applied: true, Rev: rev}
	for _, c := range conds {
		it, ok := state.Get(c.Key)
		out.Applied = out.Applied && it.Rev == c.Rev
		if ok {
			out.Now = append(out.Now, it)
		}
	}
	if out.Applied {
		out.Now = nil
	}
	return out, nil
}

// checkQuota rejects a write only if it takes the store past its quota and adds one of the limited keys.
func (s *Store) checkQuota(ops []meta.Op) error {
	v := s.cache.now.Load()
	if grows := growth(v.state, ops); grows <= 0 || v.bytes+grows <= s.cfg.Quota {
		return nil
	}

	for _, op := range ops {
		if _, exists := v.state.Get(op.Key); !exists && op.Value != nil &&
			slices.ContainsFunc(limited, func(prefix string) bool { return strings.HasPrefix(op.Key, prefix) }) {
			return fmt.Errorf("%w (%d of %d bytes); delete topics or raise sekali.cluster.etcd.quota.bytes",
				ErrFull, v.bytes, s.cfg.Quota)
		}
	}
	return nil
}

// session ends with its owner or with the store. Liveness in a cluster is decided by heartbeats, not by sessions.
type session struct {
	ctx context.Context
	end context.CancelFunc
}

func (x session) Lost() <-chan struct{} { return x.ctx.Done() }

func (x session) Close() error {
	x.end()
	return nil
}

// OpenSession implements meta.MetadataStore. The session is local to this member.
func (s *Store) OpenSession(ctx context.Context, ttl time.Duration) (meta.Session, error) {
	if err := s.ended(ctx); err != nil {
		return nil, err
	}
	if ttl <= 0 {
		return nil, fmt.Errorf("%w: session of %v", meta.ErrInvalid, ttl)
	}
	life, end := context.WithCancel(s.life)
	return session{life, end}, nil
}
