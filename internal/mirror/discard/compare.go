package discard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/source"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

const pageBytes = 1 << 20

// origin is the topic on the source.
type origin struct {
	client    *source.Client
	metadata  *source.Metadata
	compacted bool
}

// findOrigin returns nil if the source has no such topic. It rejects a source whose records would go with the target's.
func findOrigin(ctx context.Context, src *source.Client, topic string, has target.Topic) (*origin, error) {
	md, err := src.Metadata(ctx)
	if err != nil || len(md.Topics[topic].Partitions) == 0 {
		return nil, err
	}
	if md.Topics[topic].ID == has.ID {
		return nil, retry.Final(fmt.Errorf("topic %s has the same id on both sides, so --from may name the target", topic))
	}

	settings, unread := policy.ReadSettings(ctx, src, []string{topic})
	err = unread[topic]
	if errors.Is(err, policy.ErrMirrored) || errors.Is(err, policy.ErrDenied) {
		err = retry.Final(err)
	}
	return &origin{src, md, settings[topic].Compacted()}, err
}

// split divides a partition of the target at the last batch that the source has too.
type split struct {
	journal.Tail
	expired, common journal.Range
}

// compare shortens a tail that begins as the whole partition. If no batch is common, the two logs may be unrelated, so
// it stays whole.
func (o *origin) compare(ctx context.Context, c *target.Client, s *split) error {
	id := cut.Partition{Topic: s.Topic, Index: s.Partition}
	if int(id.Index) >= len(o.metadata.Topics[id.Topic].Partitions) {
		return nil
	}

	f, err := o.client.NewFetcher()
	if err != nil {
		return err
	}
	defer f.Close()

	b := o.client.Bounds(ctx, o.metadata, []cut.Partition{id})[id]
	theirs := &log{end: b.End, err: b.Err, read: func(offset int64) ([]byte, error) {
		limits := source.Limits{Bytes: pageBytes, PartitionBytes: pageBytes}
		want := []source.Want{{Partition: id, Offset: offset}}
		got, err := f.Fetch(ctx, o.metadata, o.metadata.Leader(id).Node, want, limits)
		if err != nil {
			return nil, err
		}
		return got[0].Batches, got[0].Err
	}}

	ours := &log{end: s.Next, read: func(offset int64) ([]byte, error) {
		page, err := c.Read(ctx, s.At(), offset, pageBytes)
		return page.Batches, standby.About(s.At(), err)
	}}

	s.walk(ours, theirs, b.Start, o.compacted)
	return cmp.Or(ours.err, theirs.err)
}

// walk compares the two logs batch by batch, and moves From behind the last batch that both have. Open then has the
// transactions whose outcome the source does not show.
func (s *split) walk(ours, theirs *log, theirStart int64, compacted bool) {
	expired := journal.Range{Topic: s.Topic, Partition: s.Partition}
	common := expired
	open := map[int64]int64{}
	for v := ours.at(s.From); v != nil; v = ours.at(v.LastOffset() + 1) {
		track(open, v)
		if v.LastOffset() < theirStart {
			expired.Add(v)
			continue
		}

		other := theirs.at(max(v.BaseOffset(), theirStart))
		if other == nil || other.GivenUp() {
			break
		}

		// Each side compacts at its own times, so there only a later batch tells whether the logs have parted.
		common.Add(v)
		if source.SameBatch(v, other) {
			s.From = v.LastOffset() + 1
			s.Open = maps.Clone(open)
			s.expired, s.common = expired, common
		} else if !compacted && v.Count() > 0 {
			break
		}
	}

	// A promotion ends the open transactions with markers of its own. The source has those that it has committed.
	for v := theirs.again(s.From); len(s.Open) > 0 && v != nil && v.Attrs().Control(); v = theirs.at(v.LastOffset() + 1) {
		if m, err := batch.ParseMarker(v); err != nil || target.IsSeal(v) {
			break
		} else if m.Commit {
			delete(s.Open, m.PID)
		}
	}
}

// track notes the first offset of each open transaction.
func track(open map[int64]int64, v batch.View) {
	pid, _ := v.Producer()
	switch _, begun := open[pid]; {
	case target.IsSeal(v):
		clear(open)
	case v.Attrs().Control():
		delete(open, pid)
	case v.Attrs().Transactional() && !begun:
		open[pid] = v.BaseOffset()
	}
}

// log reads a partition forwards.
type log struct {
	read func(offset int64) ([]byte, error)
	end  int64
	page []byte
	err  error
}

// at returns the first batch that reaches an offset. It is nil at the end, and after an error.
func (l *log) at(offset int64) batch.View {
	for l.err == nil && offset < l.end {
		v, rest, short := batch.Next(l.page)
		switch {
		case short == nil && v.LastOffset() >= offset:
			return v
		case short == nil:
			l.page = rest
		default:
			l.page, l.err = l.read(offset)
			if l.err == nil && len(l.page) == 0 {
				l.err = kerr.OffsetNotAvailable
			}
		}
	}
	return nil
}

// again is at for an offset that may have been passed.
func (l *log) again(offset int64) batch.View {
	l.page = nil
	return l.at(offset)
}
