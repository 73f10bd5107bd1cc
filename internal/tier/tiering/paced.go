package tiering

import (
	"context"
	"io"
	"strings"
	"sync"
	"time"

	"sekali/internal/blob"
	"sekali/internal/clock"
	"sekali/segment"
)

// paced keeps the transfers of records within the node's rates, on average: each waits until those before it are paid
// for. Other objects are small, and claims and retention must not queue behind segments.
type paced struct {
	blob.Store
	settings func() Settings
	clk      clock.Clock
	up       *debt
	down     debt
	downRate func(Settings) int64
}

// debt is the bytes that were transferred ahead of a rate.
type debt struct {
	mu    sync.Mutex
	bytes float64
	asOf  time.Duration
}

// take adds n bytes if nothing is owed, and otherwise returns how long to wait. The rate may change meanwhile.
func (d *debt) take(now time.Duration, rate, n int64) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()

	now = max(now, d.asOf)
	d.bytes = max(d.bytes-float64(rate)*(now-d.asOf).Seconds(), 0)
	d.asOf = now

	wait := time.Duration(min(d.bytes/float64(rate)*float64(time.Second), float64(tickMax)))
	if wait == 0 {
		d.bytes += float64(n)
	}
	return wait
}

func (p *paced) wait(ctx context.Context, name string, d *debt, rate func() int64, n int64) error {
	for strings.HasSuffix(name, segment.LogSuffix) && n > 1 { // an upload reads one byte back
		if wait := d.take(p.clk.Mono(), rate(), n); wait == 0 || !clock.SleepUnless(p.clk, wait, ctx.Done()) {
			break
		}
	}
	return ctx.Err()
}

func (p *paced) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	if err := p.wait(ctx, name, p.up, func() int64 { return p.settings().CopyRate }, size); err != nil {
		return err
	}
	return p.Store.Put(ctx, name, body, size)
}

func (p *paced) Get(ctx context.Context, name string, off, n int64) ([]byte, error) {
	if err := p.wait(ctx, name, &p.down, func() int64 { return p.downRate(p.settings()) }, n); err != nil {
		return nil, err
	}
	return p.Store.Get(ctx, name, off, n)
}
