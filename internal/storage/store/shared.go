package store

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"sekali/meta"
)

// createdKey is written by every creation of topics in a cluster, so that two nodes cannot each pass the tests of
// names and limits without seeing the other's topics.
const createdKey = "created"

// resendsMax bounds how often one transaction is sent again after an unknown outcome.
const resendsMax = 8

// txn is one transaction of the metadata store.
type txn struct {
	conds []meta.Cond
	ops   []meta.Op
}

// asRead is the condition that a key stays as it is in state.
func asRead(state *meta.State, key string) meta.Cond {
	it, _ := state.Get(key)
	return meta.Cond{Key: key, Rev: it.Rev}
}

// decide makes an administrative change in a cluster. plan is called with an up-to-date state, which the catalog shows
// or has passed, and again whenever its conditions fail or it returns errConflict. When decide returns nil the catalog
// shows the change.
func (s *Store) decide(ctx context.Context, plan func(state *meta.State) (txn, error)) error {
	select {
	case s.cl.admin <- struct{}{}:
		defer func() { <-s.cl.admin }()
	case <-ctx.Done():
		return s.metaError(ctx, ctx.Err())
	}

	for {
		if err := s.catchUp(ctx); err != nil {
			return err
		}
		state, _ := s.State()
		t, err := plan(state)
		if err == nil && len(t.ops) > 0 {
			err = s.submit(ctx, t)
		}
		if !errors.Is(err, errConflict) {
			return err
		}
	}
}

// submit sends a transaction until its outcome is known. Its conditions let it happen once at most, so one that is
// rejected when sent again has happened if the state shows its values.
func (s *Store) submit(ctx context.Context, t txn) error {
	out, err := s.c.Meta.Txn(ctx, t.conds, t.ops)
	resends := 0
	for ; errors.Is(err, meta.ErrUnknown) && ctx.Err() == nil && resends < resendsMax; resends++ {
		out, err = s.c.Meta.Txn(ctx, t.conds, t.ops)
	}

	if err == nil {
		err = s.Await(ctx, out.Rev)
	}

	// An earlier attempt may have been applied, or this one was, so the error must not say that nothing has changed.
	if err != nil && (resends > 0 || out.Applied) {
		err = errors.Join(meta.ErrUnknown, err)
	}
	if err != nil || out.Applied {
		return s.metaError(ctx, err)
	}

	// The conditions have failed. After a resend that may be due to an earlier attempt, whose values the state then has.
	state, _ := s.State()
	differs := func(op meta.Op) bool {
		it, _ := state.Get(op.Key)
		return !bytes.Equal(it.Value, op.Value)
	}
	if resends == 0 || slices.ContainsFunc(t.ops, differs) {
		return errConflict
	}
	return nil
}

// place has new partitions placed and adds what that needs to their transaction, which with dry is emptied.
func (s *Store) place(ctx context.Context, in []Placement, t txn, dry bool) (txn, error) {
	if slices.ContainsFunc(in, func(p Placement) bool { return !p.Internal }) {
		if err := s.disks.mayAdd(); err != nil {
			return txn{}, err
		}
	}

	conds, ops, err := s.cl.Place(ctx, in, slices.Clone(t.conds), dry)
	if err != nil {
		if late := s.catchUp(ctx); late != nil {
			return txn{}, late
		}
		state, _ := s.State()
		if slices.ContainsFunc(t.conds, func(c meta.Cond) bool { return asRead(state, c.Key) != c }) {
			err = errConflict // the error may be about what another node has done meanwhile
		}
		return txn{}, err
	}
	if dry {
		return txn{}, nil
	}
	return txn{append(t.conds, conds...), append(t.ops, ops...)}, nil
}

// awaitReplicas waits until this node's replicas of some topics are created or have failed, or until ctx ends.
func (s *Store) awaitReplicas(ctx context.Context, ids ...TopicID) {
	pending := func(err error) bool { return errors.Is(err, ErrPending) }
	_ = s.until(ctx, func() bool { // the topics exist either way
		return !slices.ContainsFunc(ids, func(id TopicID) bool {
			t := s.cat.Load().ByID[id]
			return t != nil && slices.ContainsFunc(t.Faults, pending)
		})
	})
}

// createShared is CreateTopics in a cluster (T6), or with dry Validate.
func (s *Store) createShared(in []NewTopic, dry bool) ([]*Topic, error) {
	ctx, done := s.deadline(context.Background())
	defer done()

	ids := make([]TopicID, len(in))
	err := s.decide(ctx, func(state *meta.State) (t txn, err error) {
		if err := s.validate(in); err != nil || len(in) == 0 {
			return t, err
		}

		t = txn{[]meta.Cond{asRead(state, createdKey)}, []meta.Op{{Key: createdKey, Value: []byte("{}")}}}
		places := make([]Placement, len(in))
		for i, n := range in {
			ids[i], err = newID(s.c.Rand)
			if err != nil {
				return t, err
			}
			c := s.overDefaults(n.Config)
			places[i] = Placement{Topic: n.Name, ID: ids[i], Internal: n.Internal, Count: n.Partitions, Factor: n.Factor,
				Assignment: n.Assignment, Settings: c.Set, MinISR: c.StatedMinISR()}
			rec := record{id: ids[i], Partitions: n.Partitions, State: stateActive, Internal: n.Internal, IDs: c.IDs.On()}
			rec.Mirrored = c.Mirror != ""
			t.conds = append(t.conds, meta.Cond{Key: topicPrefix + n.Name})
			t.ops = append(t.ops, meta.Op{Key: topicPrefix + n.Name, Value: encodeRecord(rec)})
			if _, left := state.Get(configPrefix + n.Name); left || len(c.Set) > 0 {
				t.ops = append(t.ops, setOp(configPrefix+n.Name, c.stored()))
			}
		}
		return s.place(ctx, places, t, dry)
	})
	if err != nil || dry {
		return nil, err
	}

	s.awaitReplicas(ctx, ids...)
	cat, out := s.cat.Load(), make([]*Topic, len(in))
	for i, id := range ids {
		out[i] = cat.ByID[id]
		if out[i] == nil {
			return nil, &TopicError{in[i].Name, ErrUnknownTopicID} // deleted again meanwhile
		}
		s.warnNoEffect(in[i].Name, nil, out[i].Config.Set)
	}
	return out, nil
}

// setOp stores settings, or deletes their key if there are none.
func setOp(key string, set map[string]string) meta.Op {
	if len(set) == 0 {
		return meta.Op{Key: key}
	}
	return meta.Op{Key: key, Value: encodeSet(set)}
}

// rewrite changes one field of a topic's record and keeps the others, those of a newer version too. It is errConflict
// if state does not show t as the catalog does.
func rewrite(state *meta.State, t *Topic, field string, value any) (txn, error) {
	return rewriteAll(state, t, map[string]any{field: value})
}

// rewriteAll is rewrite for several fields.
func rewriteAll(state *meta.State, t *Topic, values map[string]any) (txn, error) {
	it, ok := state.Get(topicPrefix + t.Name)
	if !ok {
		return txn{}, errConflict
	}
	rec, err := decodeRecord(it)
	if err != nil {
		return txn{}, err
	}
	if rec.id != t.ID || int(rec.Partitions) != len(t.parts) {
		return txn{}, errConflict
	}

	var fields map[string]json.RawMessage
	if err := json.Unmarshal(it.Value, &fields); err != nil {
		return txn{}, fmt.Errorf("store: metadata key %q: %w", it.Key, err)
	}
	for field, value := range values {
		fields[field] = must(json.Marshal(value))
	}
	return txn{[]meta.Cond{asRead(state, it.Key)}, []meta.Op{{Key: it.Key, Value: must(json.Marshal(fields))}}}, nil
}

// updateBrokerShared is UpdateBroker in a cluster.
func (s *Store) updateBrokerShared(node string, fn func(map[string]string) (map[string]string, error)) error {
	ctx, done := s.deadline(context.Background())
	defer done()
	return s.decide(ctx, func(state *meta.State) (txn, error) {
		set, err := fn(s.BrokerConfig(node))
		key := serverPrefix + node
		return txn{[]meta.Cond{asRead(state, key)}, []meta.Op{{Key: key, Value: encodeSet(set)}}}, err
	})
}

// deleteShared is DeleteTopic in a cluster. It waits for the name to be free, so that the topic can be created again at
// once; the deletion stands even if that takes too long.
func (s *Store) deleteShared(id TopicID) error {
	ctx, done := s.deadline(context.Background())
	defer done()
	if err := s.Apply(ctx, false, markDeleting(id, nil))[0]; err != nil {
		return err
	}
	for _, t := range s.Deleting() {
		if t.ID == id {
			_ = s.until(ctx, func() bool { return s.records[t.Name].id != id && s.applied == s.cl.rev })
		}
	}
	return nil
}
