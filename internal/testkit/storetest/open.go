// Package storetest opens a store the way the daemon does and fills it with every kind of log content. It is for tests
// only.
package storetest

import (
	"context"
	"errors"
	"slices"

	"sekali/internal/base/buf"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/meta"
)

// Opened is a store with everything that it needs while it is open.
type Opened struct {
	Store  *store.Store
	Meta   meta.MetadataStore
	Shared *plog.Shared

	closers []func() error // in the order of opening
}

// Open locks c.Dir, opens its metadata, raises the epoch and opens the store. It makes small shared caches unless c has
// some. After an error it holds nothing.
func Open(c store.Config) (*Opened, error) {
	o := &Opened{Shared: c.Shared}
	if err := o.open(c); err != nil {
		_ = o.Release() // the first error is the cause
		return nil, err
	}
	return o, nil
}

func (o *Opened) open(c store.Config) error {
	lock, err := store.Lock(c)
	if err != nil {
		return err
	}
	o.closers = append(o.closers, lock.Close)
	m, metadata, err := meta.Open(c.Dir, c.FS, c.Clock)
	if err != nil {
		return err
	}
	o.Meta, o.closers = m, append(o.closers, metadata.Close)
	if c.Epoch, err = store.RaiseEpoch(context.Background(), c, m); err != nil {
		return err
	}
	if o.Shared == nil {
		if o.Shared, err = plog.NewShared(1<<20, 16, buf.New(16<<20)); err != nil {
			return err
		}
		o.closers = append(o.closers, func() error { o.Shared.Close(); return nil })
	}
	c.Meta, c.Shared = m, o.Shared
	o.Store, err = store.Open(c)
	return err
}

// Close shuts the store down cleanly and releases the rest.
func (o *Opened) Close() error {
	return errors.Join(o.Store.Close(context.Background()), o.Release())
}

// Release closes everything that Open made except the store.
func (o *Opened) Release() (err error) {
	for _, release := range slices.Backward(o.closers) {
		err = errors.Join(err, release())
	}
	o.closers = nil
	return err
}
