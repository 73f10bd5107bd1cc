package tiersim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"sekali/internal/blob"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

var errInjected = errors.New("injected failure")

// reach begins a request. Other steps may come first, among them a power cut of the node that makes it.
func (w *world) reach(ctx context.Context) error {
	if w.depth == 1 && w.fault(6) {
		w.saw("steps within a step")
		for range 1 + w.rng.IntN(4) {
			w.step()
		}
	}
	if w.fault(2) {
		return errInjected
	}
	return ctx.Err()
}

// write makes a change, which may also happen although it fails, at once or later.
func (w *world) write(change func()) error {
	switch {
	case w.fault(1):
		w.saw("late requests")
		w.late = append(w.late, change)
		return errInjected
	case w.fault(1):
		change()
		return errInjected
	}
	change()
	return nil
}

type bucket struct {
	w       *world
	objects map[string][]byte
	down    bool
	writes  int
}

func (w *world) newBucket() *bucket { return &bucket{w: w, objects: map[string][]byte{}} }

func (b *bucket) String() string { return "sim://bucket" }

func (b *bucket) reach(ctx context.Context) error {
	if b.down && !b.w.quiet {
		return errInjected
	}
	return b.w.reach(ctx)
}

func (b *bucket) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	if err := b.reach(ctx); err != nil {
		return err
	}
	content := make([]byte, size)
	if _, err := io.ReadFull(io.NewSectionReader(body, 0, size), content); err != nil {
		return err
	}
	_, ofSegment := tierformat.ParseName(name)
	if ofSegment && b.w.fault(1) {
		b.w.saw("torn objects")
		content = content[:size/2]
	}
	b.writes++
	return b.w.write(func() {
		if old, exists := b.objects[name]; exists && ofSegment && name != b.w.spoiled && !bytes.Equal(old, content) {
			b.w.fail("B3", "%s is overwritten", name)
		}
		b.objects[name], b.w.torn[name] = content, int64(len(content)) < size
	})
}

func (b *bucket) Get(ctx context.Context, name string, off, n int64) ([]byte, error) {
	if err := b.reach(ctx); err != nil {
		return nil, err
	}
	content, exists := b.objects[name]
	if n < 0 {
		n = int64(len(content)) - off
	}
	switch {
	case !exists:
		return nil, fmt.Errorf("%s: %w", name, blob.ErrNotFound)
	case off+n > int64(len(content)):
		return nil, io.ErrUnexpectedEOF
	}
	content = bytes.Clone(content[off : off+n])
	if n > 0 && b.w.fault(2) {
		content[b.w.rng.Int64N(n)] ^= 1
	}
	return content, nil
}

func (b *bucket) List(ctx context.Context, prefix string) (list []blob.Object, err error) {
	if err := b.reach(ctx); err != nil {
		return nil, err
	}
	for _, name := range b.names(prefix) {
		list = append(list, blob.Object{Name: name, Size: int64(len(b.objects[name]))})
	}
	return list, nil
}

func (b *bucket) Walk(ctx context.Context, prefix string, visit func(blob.Object) error) error {
	list, err := b.List(ctx, prefix)
	for i := 0; i < len(list) && err == nil; i++ {
		err = visit(list[i])
	}
	return err
}

// contents reads a bucket without faults.
type contents map[string][]byte

func (c contents) Get(_ context.Context, name string, _, _ int64) ([]byte, error) {
	return c[name], nil
}

func (b *bucket) names(prefix string) []string {
	names := slices.DeleteFunc(slices.Collect(maps.Keys(b.objects)), func(name string) bool {
		return !strings.HasPrefix(name, prefix)
	})
	slices.Sort(names)
	return names
}

func (b *bucket) Delete(ctx context.Context, name string) error {
	if err := b.reach(ctx); err != nil {
		return err
	}
	b.writes++
	return b.w.write(func() {
		b.w.checkDeletion(name)
		delete(b.objects, name)
	})
}

// metadata is the store of a cluster, as one node reaches it.
type metadata struct {
	meta.MetadataStore
	n *node
}

func (m metadata) Snapshot(ctx context.Context) (*meta.State, meta.Rev, error) {
	c := m.n.c
	if err := c.w.reach(ctx); err != nil {
		return nil, 0, err
	}
	return c.state, c.rev, nil
}

func (m metadata) Txn(ctx context.Context, conds []meta.Cond, ops []meta.Op) (meta.Outcome, error) {
	c, applied := m.n.c, false
	if err := c.w.reach(ctx); err != nil {
		return meta.Outcome{}, err
	}
	err := c.w.write(func() {
		if applied = !slices.ContainsFunc(conds, func(x meta.Cond) bool { return asIn(c.state, x.Key) != x }); applied {
			before := c.key()
			c.set(ops...)
			c.checkSwap(m.n, before)
		}
	})
	if err != nil {
		return meta.Outcome{}, meta.ErrUnknown
	}
	return meta.Outcome{Applied: applied, Rev: c.rev}, nil
}

func asIn(state *meta.State, key string) meta.Cond {
	item, _ := state.Get(key)
	return meta.Cond{Key: key, Rev: item.Rev}
}
