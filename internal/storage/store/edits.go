package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"sekali/meta"
)

// editsPerCommit keeps one commit well within the time that a cluster allows it.
const editsPerCommit = 1000

// Edit is a change to one topic or group, which Apply commits together with others.
type Edit struct {
	// plan checks the change, on top of what the draft has. It is called again if the draft is not committed.
	plan func(d *draft) (planned, error)
}

// planned is what an Edit adds to a commit.
type planned struct {
	txn
	growth    *growth
	newGroup  bool   // the group had no settings
	committed func() // may be nil
}

// draft is a commit that is being put together.
type draft struct {
	s     *Store
	state *meta.State
	dry   bool

	txn
	keys      map[string]bool // of the conditions and operations
	growths   []*growth
	newGroups int
	committed []func()
}

// Apply makes edits in order and in few commits, and returns the error of each. One that is rejected holds up no other.
// The catalog shows those that succeeded. With dry they are only checked. No commit begins after ctx has ended; on a
// cluster that also ends the wait for one, with ErrNoQuorum.
func (s *Store) Apply(ctx context.Context, dry bool, edits ...Edit) []error {
	errs := make([]error, len(edits))
	for next, limit := 0, editsPerCommit; next < len(edits); {
		n, err := s.commitEdits(ctx, dry, edits[next:min(next+limit, len(edits))], errs[next:])
		switch {
		case err == nil:
			limit = min(2*limit, editsPerCommit)
		case ctx.Err() != nil, errors.Is(err, ErrNoQuorum), errors.Is(err, ErrClosed), errors.Is(err, meta.ErrUnknown):
			n = len(edits) - next // the rest would fail in the same way
		case n > 1:
			clear(errs[next:])
			limit = n / 2 // to find the edit that is to blame
			continue
		}

		// A failed commit is the error of each of its edits that has none of its own. If it failed before any edit was
		// planned, n is 0, and the first edit takes the error so that the loop goes on.
		for end := next + max(n, 1); next < end; next++ {
			errs[next] = cmp.Or(errs[next], err)
		}
	}
	return errs
}

// commitEdits commits the first n edits, except those for which it sets an error in rejected.
func (s *Store) commitEdits(ctx context.Context, dry bool, edits []Edit, rejected []error) (n int, err error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}

	var d *draft
	plan := func(state *meta.State) (_ *draft, err error) {
		d = &draft{s: s, state: state, dry: dry, keys: map[string]bool{}}
		n, err = d.fill(edits, rejected)
		return d, err
	}

	if s.cl != nil {
		err = s.commitShared(ctx, plan)
	} else {
		err = s.commitLocal(plan)
	}

	if err == nil && !dry {
		for _, fn := range d.committed {
			fn()
		}
	}
	return n, err
}

// fill plans edits up to the first that must see an earlier one committed, and returns how many it has dealt with.
func (d *draft) fill(edits []Edit, rejected []error) (int, error) {
	clear(rejected[:len(edits)])
	for i, e := range edits {
		switch p, err := e.plan(d); {
		case errors.Is(err, errConflict):
			return 0, err
		case err != nil:
			rejected[i] = err
		case !d.add(p):
			return i, nil
		}
	}
	return len(edits), nil
}

// add returns false, and adds nothing, if p depends on something that the draft changes.
func (d *draft) add(p planned) bool {
	var keys []string
	for _, c := range p.conds {
		keys = append(keys, c.Key)
	}
	for _, op := range p.ops {
		keys = append(keys, op.Key)
	}
	if slices.ContainsFunc(keys, func(key string) bool { return d.keys[key] }) {
		return false
	}

	for _, key := range keys {
		d.keys[key] = true
	}
	d.conds = append(d.conds, p.conds...)
	d.ops = append(d.ops, p.ops...)
	if p.growth != nil {
		d.growths = append(d.growths, p.growth)
	}
	if p.newGroup {
		d.newGroups++
	}
	if p.committed != nil {
		d.committed = append(d.committed, p.committed)
	}
	return true
}

// commitLocal plans one draft from the metadata of a single node and, unless it is dry, commits it together with the
// creation of its new partitions.
func (s *Store) commitLocal(plan func(*meta.State) (*draft, error)) error {
	s.admin.Lock()
	defer s.admin.Unlock()

	state, _, err := s.c.Meta.Snapshot(context.Background())
	if err != nil {
		return fmt.Errorf("store: metadata: %w", err)
	}

	d, err := plan(state)
	if err != nil || d.dry || len(d.ops) == 0 {
		return err
	}
	if len(d.growths) == 0 {
		return s.commit(d.conds, d.ops)
	}

	var parts []*part
	configs := map[string]TopicConfig{}
	for _, g := range d.growths {
		configs[g.Topic] = g.config
		for n := range g.Count {
			parts = append(parts, s.newPart(g.Topic, g.ID, g.First+n))
		}
	}
	return s.introduce(parts, configs, d.conds, d.ops)
}

// commitShared commits one draft in a cluster. plan is called again, with a newer state, after each conflict. New
// partitions get their replicas in the same transaction; for a dry draft the placement is only validated. After the
// commit it waits, until the deadline at most, for this node's replicas of the new partitions.
func (s *Store) commitShared(ctx context.Context, plan func(*meta.State) (*draft, error)) error {
	ctx, done := s.deadline(ctx)
	defer done()

	var grown []TopicID
	err := s.decide(ctx, func(state *meta.State) (txn, error) {
		d, err := plan(state)
		grown = nil
		if err != nil || (d.dry && len(d.growths) == 0) {
			return txn{}, err
		}
		if len(d.growths) == 0 {
			return d.txn, nil
		}

		var places []Placement
		for _, g := range d.growths {
			places = append(places, g.Placement)
			if !d.dry {
				grown = append(grown, g.ID)
			}
		}
		return s.place(ctx, places, d.txn, d.dry)
	})
	if err == nil {
		s.awaitReplicas(ctx, grown...)
	}
	return err
}
