package cluster

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"sekali/meta"
)

// PlacementError says which of several placements is invalid.
type PlacementError struct {
	Topic string
	Err   error
}

// Error is the text of the cause.
func (e *PlacementError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *PlacementError) Unwrap() error { return e.Err }

// newKey is the key of a partition that is being created.
type newKey struct {
	of     *Placement
	tp     TP
	record partRecord
}

// newKeys places several topics so that their leaders are even together.
func (y policy) newKeys(v *View, placements []Placement) (keys []newKey, factor int, err error) {
	taken := takenSeats(v)
	for i := range placements {
		p := &placements[i]
		records, err := y.place(v, p, taken)
		if err == nil && p.ids(v.Topic(p.Name)).On() {
			err = v.CheckIDs()
		}
		if err != nil {
			return nil, 0, &PlacementError{Topic: p.Name, Err: err}
		}

		factor = len(records[0].Replicas)
		if p.ValidateOnly {
			continue
		}
		for n, r := range records {
			keys = append(keys, newKey{p, TP{Topic: p.ID, Partition: p.First + int32(n)}, r})
		}
	}

	return keys, factor, nil
}

// Place writes the keys of new partitions (T6) and returns their replication factor. They become visible when the
// caller writes the topic's record; if it never does, the controller removes them.
func (a *Agent) Place(ctx context.Context, p Placement) (factor int, err error) {
	keys, factor, err := a.policy.newKeys(a.view(), []Placement{p})
	if err != nil {
		return 0, err
	}
	return factor, a.writeKeys(ctx, keys)
}

// PlaceAll is Place for the topics of one transaction, which must be conditional on their records as the caller read
// them. It returns operations that are to join that transaction, and writes beforehand only the keys that do not fit.
// A topic that changed meanwhile is no error here: the caller's conditions will fail.
func (a *Agent) PlaceAll(ctx context.Context, placements []Placement) ([]meta.Op, error) {
	keys, _, err := a.policy.newKeys(a.view(), placements)
	joined := min(len(keys), opsMax)
	if err == nil {
		err = a.writeKeys(ctx, keys[joined:])
	}

	if errors.Is(err, ErrTopicChanged) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	ops := make([]meta.Op, joined)
	for i := range ops {
		ops[i] = meta.Op{Key: partKey(keys[i].tp), Value: encode(&keys[i].record)}
	}
	return ops, nil
}

// writeKeys writes the keys of new partitions, and tries again on later views until all are there. It fails with
// ErrTopicChanged if one of their topics changes meanwhile.
func (a *Agent) writeKeys(ctx context.Context, keys []newKey) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(a.ctx, cancel)()

	w := a.newWriter()
	for len(keys) > 0 {
		v := a.view()
		changes := make([]*change, len(keys))
		for i := range keys {
			if _, err := keys[i].of.current(v); err != nil {
				return err
			}
			changes[i] = create(v, keys[i].tp, &keys[i].record)
		}

		// Leave out the keys that an earlier attempt has written.
		changes = slices.DeleteFunc(changes, func(c *change) bool {
			it, _ := v.state.Get(c.ops[0].Key)
			return bytes.Equal(it.Value, c.ops[0].Value)
		})

		res, err := w.commit(ctx, changes)
		if err != nil && !errors.Is(err, errTimeout) && !errors.Is(err, meta.ErrUnknown) {
			return err
		}
		if res.applied == len(changes) {
			return nil
		}

		if err := a.catchUp(ctx, v, res, err); err != nil {
			return err
		}
	}
	return nil
}
