package state

import (
	"context"
	"fmt"
	"slices"

	"sekali/internal/front"
)

// Change is the state as one transaction sees it. Its calls are steps of that transaction, so any goroutine may make
// them, and one that fails dooms it.
type Change struct {
	keeper *Keeper
	tx     *front.Tx
	point  checkpoint
	totals
	*draft
	ended bool // Write has begun
}

// draft is what a transaction has put.
type draft struct {
	puts    []put          // the last of each key
	places  map[string]int // in puts
	records []front.Record // from Write on
}

// reset empties the draft. It keeps the memory only if the last transaction has used a good part of it.
func (d *draft) reset() {
	if len(d.puts) <= cap(d.puts)/4 {
		*d = draft{places: map[string]int{}}
		return
	}

	d.puts = slices.Delete(d.puts, 0, len(d.puts))
	d.records = slices.Delete(d.records, 0, len(d.records))
	clear(d.places)
}

type put struct {
	key string
	entry
}

// Topic returns the name of the state's topic.
func (c *Change) Topic() string { return c.keeper.table.Topic }

// Get returns a copy of a key's value, or nil.
func (c *Change) Get(key string) (value []byte, _ error) {
	err := c.tx.Step(func() *front.Error {
		if err := c.check(key); err != nil {
			return err
		}

		if i, ok := c.places[key]; ok {
			value = c.puts[i].value()
		} else {
			value = c.keeper.table.Get(key)
		}
		return nil
	})
	return value, err
}

// Put sets a key, or deletes it if value is nil.
func (c *Change) Put(key string, value []byte) error {
	return c.tx.Step(func() *front.Error {
		if err := c.check(key); err != nil {
			return err
		}

		t := c.keeper.table
		i, ok := c.places[key]
		if ok {
			c.count(c.puts[i].entry, -1)
		} else {
			c.count(t.entries.get(key), -1)
			i = len(c.puts)
			c.places[key] = i
			c.puts = append(c.puts, put{key: key})
		}

		p := &c.puts[i]
		p.entry = newEntry(p.both, key, value)
		c.count(p.entry, 1)
		if c.memory > t.MaxMemory {
			return t.tooLarge()
		}
		return nil
	})
}

func (c *Change) check(key string) *front.Error {
	if c.ended {
		return &front.Error{Kind: front.ErrClosed, Message: "the transaction has ended with its function"}
	}
	return CheckKey(key)
}

// CheckKey rejects what cannot be a key of a state.
func CheckKey(key string) *front.Error {
	if key == "" || key == checkpointKey {
		return &front.Error{Kind: front.ErrInvalid, Message: fmt.Sprintf("%q cannot be a key of the state", key)}
	}
	return nil
}

// Write appends the last value of each key, and the checkpoint. After an error the transaction must abort.
func (c *Change) Write(ctx context.Context) error {
	err := c.tx.Step(func() *front.Error {
		c.ended = true
		return nil
	})
	if err != nil {
		return err
	}

	t := c.keeper.table
	c.makeRecords()
	results, err := c.tx.Append(ctx, t.Topic, c.records, front.AppendOptions{})
	if err != nil {
		return err
	}

	// A record of another writer before or among these is not in the checksum, and the function has not seen it.
	pointAt := results[len(c.puts)].Offset
	if pointAt != t.next+int64(len(c.puts)) {
		return &front.Error{Kind: front.ErrMoved, Message: "another writer has appended to the state"}
	}
	c.keeper.known = pointAt
	return nil
}

func (c *Change) makeRecords() {
	records, partition := slices.Grow(c.records, len(c.puts)+1), new(int32(0))
	for _, p := range c.puts {
		r := front.Record{Partition: partition}
		if p.both == nil {
			r.Key = []byte(p.key)
		} else {
			r.Key, r.Value = p.both[:p.keyLen], p.both[p.keyLen:]
		}
		records = append(records, r)
	}

	c.point.digest = c.digest
	c.records = append(records, front.Record{Key: []byte(checkpointKey), Value: c.point.encode(), Partition: partition})
}
