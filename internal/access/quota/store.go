package quota

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"sekali/meta"
)

// ErrTooMany rejects an entity beyond EntitiesMax.
var ErrTooMany = fmt.Errorf("at most %d entities can have quotas, and fewer with very long names; delete some, or "+
	"use defaults", EntitiesMax)

// Op sets or removes one quota.
type Op struct {
	Key    string
	Value  float64
	Remove bool
}

// Change is checked operations on one entity.
type Change struct {
	Entry  // the quotas to set
	remove []Kind
}

// Resolver returns the addresses of a host name.
type Resolver func(host string) ([]string, error)

// NewChange checks operations. As in Kafka, removing what is no quota is no error.
func NewChange(e Entity, ops []Op, resolve Resolver) (Change, error) {
	c := Change{Entry: Entry{Entity: e}}
	seen := map[string]bool{}
	for _, op := range ops {
		if seen[op.Key] {
			return Change{}, fmt.Errorf("the quota %.100q is named twice", op.Key)
		}
		seen[op.Key] = true
		if !op.Remove {
			if err := c.Values.Set(e, op.Key, op.Value); err != nil {
				return Change{}, err
			}
		} else if k, ok := KindOf(op.Key); ok {
			c.remove = append(c.remove, k)
		}
	}

	// The quota of a name that no longer resolves can still be removed.
	if _, literal := Address(e.IP.Text); !literal && e.IP.Text != "" && c.Sets() {
		var err error
		c.Addresses, err = resolve(e.IP.Text)
		if err != nil {
			return Change{}, fmt.Errorf("the ip %.100q is neither an address nor a host name that resolves: %w", e.IP.Text, err)
		}
	}
	return c, nil
}

// Sets reports whether the change sets a quota.
func (c Change) Sets() bool { return c.Values != Values{} }

func (c Change) apply(e Entry) Entry {
	e.Entity = c.Entity
	for k, value := range c.Values {
		if value > 0 {
			e.Values[k] = value
			e.Addresses = c.Addresses
		}
	}
	for _, k := range c.remove {
		e.Values[k] = 0
	}
	return e
}

// Store keeps quotas in the metadata store. Any goroutine may call its methods.
type Store struct {
	m       meta.MetadataStore
	changed func(*Table)

	writing sync.Mutex

	mu     sync.Mutex
	table  *Table
	rev    meta.Rev // of the state that was followed last
	count  int      // with latest, it changes whenever a quota does
	latest meta.Rev
}

// Open reads the quotas. changed is called with the table whenever it has changed, one call at a time.
func Open(ctx context.Context, m meta.MetadataStore, changed func(*Table)) (*Store, error) {
	s := &Store{m: m, changed: changed, table: &Table{}}
	_, err := s.load(ctx)
	return s, err
}

func (s *Store) load(ctx context.Context) (*meta.State, error) {
	state, rev, err := s.m.Snapshot(ctx)
	if err != nil {
		return nil, fmt.Errorf("quota: read: %w", err)
	}
	return state, s.Follow(state, rev)
}

// Table returns the quotas in force.
func (s *Store) Table() *Table {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.table
}

// Follow takes over the quotas of a state, unless a later one is in force. After an error the earlier ones stay.
func (s *Store) Follow(state *meta.State, rev meta.Rev) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if rev <= s.rev {
		return nil
	}

	count, latest := 0, meta.Rev(0)
	state.Range(keyPrefix, func(it meta.Item) bool {
		count++
		latest = max(latest, it.Rev)
		return true
	})
	if count != s.count || latest != s.latest {
		table, err := Read(state)
		if err != nil {
			return err
		}
		s.table = table
		s.count, s.latest = count, latest
		s.changed(table)
	}

	s.rev = rev
	return nil
}

// Apply makes changes of distinct entities in one durable step, and returns when they are in force on this node. With
// dry it only checks them. After an error that does not wrap meta.ErrUnknown or come from reading, nothing has changed.
func (s *Store) Apply(ctx context.Context, changes []Change, dry bool) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	for {
		state, err := s.load(ctx)
		if err != nil {
			return err
		}
		conds, ops, err := plan(state, s.Table().weight, changes)
		if err != nil || dry || len(ops) == 0 {
			return err
		}

		out, err := s.m.Txn(ctx, conds, ops)
		if err != nil {
			return fmt.Errorf("quota: store: %w", err)
		}
		if out.Applied { // otherwise another node has changed one of the entities
			_, err = s.load(context.WithoutCancel(ctx))
			return err
		}
	}
}

// plan returns the transaction for changes to a state whose entities have that weight.
func plan(state *meta.State, weight int, changes []Change) (conds []meta.Cond, ops []meta.Op, _ error) {
	added := 0
	for i := range changes {
		var was Entry
		var readErr error
		key := keyOf(changes[i].Entity)
		it, stored := state.Get(key)
		if stored {
			was, readErr = decode(it)
		}

		now := changes[i].apply(was)
		if now.Values == was.Values && slices.Equal(now.Addresses, was.Addresses) {
			continue
		}

		op, err := now.op()
		if err = errors.Join(readErr, err); err != nil {
			return nil, nil, fmt.Errorf("quota: %s: %w", now.Entity, err)
		}

		if !stored {
			added += now.Entity.Weight()
		} else if op.Value == nil {
			added -= now.Entity.Weight()
		}
		conds = append(conds, meta.Cond{Key: key, Rev: it.Rev})
		ops = append(ops, op)
	}

	if added > 0 && weight+added > EntitiesMax {
		return nil, nil, ErrTooMany
	}
	return conds, ops, nil
}
