package tierstatus

import (
	"context"
	"errors"
	"io"
	"sync"

	"sekali/internal/blob"
)

// Traffic counts a node's requests to the bucket since its start.
type Traffic struct {
	Put       Requests `json:"put"`
	Get       Requests `json:"get"`
	List      Requests `json:"list"`
	Delete    Requests `json:"delete"`
	LastError string   `json:"last_error,omitempty"` // empty if the last request succeeded
}

// Requests counts the requests of one kind.
type Requests struct {
	Total  int64 `json:"total"`
	Failed int64 `json:"failed"`
	Bytes  int64 `json:"bytes,omitempty"` // of those that succeeded
}

// Meter is a blob.Store that counts the requests to another.
type Meter struct {
	blob.Store
	mu      sync.Mutex
	traffic Traffic
}

// NewMeter wraps s.
func NewMeter(s blob.Store) *Meter { return &Meter{Store: s} }

// Traffic returns the counts so far.
func (m *Meter) Traffic() Traffic {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.traffic
}

func (m *Meter) count(ctx context.Context, r *Requests, bytes int64, err error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	r.Total++
	switch {
	case err == nil:
		r.Bytes += bytes
		m.traffic.LastError = ""
	case !errors.Is(context.Cause(ctx), context.Canceled): // a caller that gives up says nothing about the bucket
		r.Failed++
		m.traffic.LastError = err.Error()
	}
	return err
}

// Put implements blob.Store.
func (m *Meter) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	return m.count(ctx, &m.traffic.Put, size, m.Store.Put(ctx, name, body, size))
}

// Get implements blob.Store.
func (m *Meter) Get(ctx context.Context, name string, off, n int64) ([]byte, error) {
	b, err := m.Store.Get(ctx, name, off, n)
	return b, m.count(ctx, &m.traffic.Get, int64(len(b)), err)
}

// List implements blob.Store.
func (m *Meter) List(ctx context.Context, prefix string) ([]blob.Object, error) {
	all, err := m.Store.List(ctx, prefix)
	return all, m.count(ctx, &m.traffic.List, 0, err)
}

// Walk implements blob.Store. An error of visit is not the bucket's.
func (m *Meter) Walk(ctx context.Context, prefix string, visit func(blob.Object) error) (ended error) {
	err := m.Store.Walk(ctx, prefix, func(o blob.Object) error {
		ended = visit(o)
		return ended
	})
	if ended != nil {
		return ended
	}
	return m.count(ctx, &m.traffic.List, 0, err)
}

// Delete implements blob.Store.
func (m *Meter) Delete(ctx context.Context, name string) error {
	return m.count(ctx, &m.traffic.Delete, 0, m.Store.Delete(ctx, name))
}
