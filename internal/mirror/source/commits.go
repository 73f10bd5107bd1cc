package source

import (
	"cmp"
	"context"
	"time"

	"sekali/internal/mirror/cut"
)

var commitLimits = Limits{Wait: 100 * time.Millisecond, Bytes: 1 << 20, PartitionBytes: 1 << 20}

// Commits returns the last value of each group offset that was written since the offsets topic had the ends in from,
// by any transaction or none. A deleted offset is -1. A partition that from lacks is read from its log start.
func (c *Client) Commits(
	ctx context.Context, m *Metadata, from map[cut.Partition]int64,
) (map[cut.OffsetKey]cut.Offset, error) {
	all := map[cut.OffsetKey]cut.Offset{}
	if err := c.ReadOffsetsTopic(ctx, m, from, func(b []byte) error { return cut.ReadCommits(all, b) }); err != nil {
		return nil, err
	}
	return all, nil
}

// ReadOffsetsTopic passes read the batches that were written since the topic had the ends in from.
func (c *Client) ReadOffsetsTopic(
	ctx context.Context, m *Metadata, from map[cut.Partition]int64, read func(batches []byte) error,
) error {
	parts := m.partitions(cut.OffsetsTopic)
	bounds := c.Bounds(ctx, m, parts)
	if err := cmp.Or(m.Hidden, c.Confirm(ctx, m, parts)); err != nil {
		return err
	}

	f, err := c.NewFetcher()
	if err != nil {
		return err
	}
	defer f.Close()

	for _, p := range parts {
		b := bounds[p]
		if b.Err != nil {
			return b.Err
		}
		for next := max(from[p], b.Start); next < b.End; {
			got, err := f.Fetch(ctx, m, m.Leader(p).Node, []Want{{p, next}}, commitLimits)
			if err == nil {
				err = cmp.Or(got[0].Err, about(p, read(got[0].Batches)))
			}
			if err != nil {
				return err
			}
			next = got[0].Next
		}
	}
	return nil
}
