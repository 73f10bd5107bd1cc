package auth

import (
	"context"
	"fmt"

	"sekali/meta"
)

// initialKey is written with every initial user, so that of nodes that race with different names only one succeeds.
const initialKey = "initial-user"

// CreateInitialUser creates a user with both SCRAM mechanisms if no user exists, and reports whether it did. Nodes
// that share the metadata may call it at the same time. password is called only if no user exists.
func (s *Store) CreateInitialUser(ctx context.Context, name string, password func() (string, error)) (bool, error) {
	if err := CheckUser(name); err != nil || len(s.Users()) > 0 {
		return false, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	// Another node may have created a user that this one does not know of yet.
	state, rev, err := s.m.Snapshot(ctx)
	if err != nil {
		return false, fmt.Errorf("auth: read credentials: %w", err)
	}
	if err := s.Follow(state, rev); err != nil || len(s.Users()) > 0 {
		return false, err
	}

	secret, err := password()
	if err != nil {
		return false, err
	}

	guard, _ := state.Get(initialKey)
	conds := []meta.Cond{{Key: initialKey, Rev: guard.Rev}}
	ops := []meta.Op{{Key: initialKey, Value: []byte(name)}}
	for m := SHA256; m <= SHA512; m++ {
		c, err := NewCredential(m, secret, IterationsDefault)
		if err != nil {
			return false, err
		}
		value, err := c.marshal()
		if err != nil {
			return false, err
		}
		conds = append(conds, meta.Cond{Key: scramKey(m, name)})
		ops = append(ops, meta.Op{Key: scramKey(m, name), Value: value})
	}

	out, err := s.m.Txn(ctx, conds, ops)
	if err != nil {
		return false, fmt.Errorf("auth: store: %w", err)
	}
	return out.Applied, s.load(ctx)
}
