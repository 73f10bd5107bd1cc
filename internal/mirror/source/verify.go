package source

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/mirror/cut"
)

// ErrDiverged means that a copy has records which the source no longer has at those offsets.
var ErrDiverged = errors.New("the source has diverged from the copy")

// Tail is the end of a partition's copy.
type Tail struct {
	End       int64      // the next offset to fetch
	Epoch     int32      // the source's leader epoch of the batch before End, or -1
	Batch     batch.View // the last batch that came from the source, or its header, or nil
	Compacted bool       // the source may have removed records from that batch
}

// Verify checks that the source continues a copy (M8). compared says that the last batch was found unchanged; it may
// also have been deleted or compacted. An error other than ErrDiverged decides nothing.
func (f *Fetcher) Verify(ctx context.Context, m *Metadata, p cut.Partition, tail Tail) (compared bool, err error) {
	if tail.End == 0 {
		return false, nil
	}

	err = about(p, f.verifyEpoch(ctx, m, p, tail))
	if err == nil {
		compared, err = f.verifyBatch(ctx, m, p, tail)
	}
	if errors.Is(err, ErrDiverged) {
		// A deposed leader lacks what was copied from its successor.
		if stale := confirm(m, f.client.survey(ctx, m, []string{p.Topic}), []cut.Partition{p}); stale != nil {
			return false, stale
		}
	}
	return compared, err
}

// verifyEpoch finds a tail that was removed, even if the log has grown past it since.
func (f *Fetcher) verifyEpoch(ctx context.Context, m *Metadata, p cut.Partition, tail Tail) error {
	if tail.Epoch < 0 {
		return nil
	}

	leader := m.Leader(p)
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = -1
	req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{
		Topic: p.Topic,
		Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{
			{Partition: p.Index, CurrentLeaderEpoch: leader.Epoch, LeaderEpoch: tail.Epoch},
		},
	}}

	raw, err := f.send(ctx, leader.Node, req)
	if err != nil {
		return err
	}
	resp := raw.(*kmsg.OffsetForLeaderEpochResponse)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return errOmitted
	}

	switch got := resp.Topics[0].Partitions[0]; {
	case got.ErrorCode != 0:
		return topicError(p.Topic, got.ErrorCode)
	case got.EndOffset < 0 && leader.Epoch >= 0 && leader.Epoch < tail.Epoch:
		return fmt.Errorf("%w: its leader epoch went back from %d to %d", ErrDiverged, tail.Epoch, leader.Epoch)
	case got.EndOffset >= 0 && got.EndOffset < tail.End:
		return fmt.Errorf("%w: leader epoch %d ends at offset %d there, and at %d in the copy",
			ErrDiverged, tail.Epoch, got.EndOffset, tail.End)
	}
	return nil
}

// verifyBatch checks that the source reaches the end of the copy, and reports whether it has the copy's last batch
// unchanged. A batch that it has deleted, given up or compacted proves nothing, and is no error.
func (f *Fetcher) verifyBatch(ctx context.Context, m *Metadata, p cut.Partition, tail Tail) (bool, error) {
	// A new leader's high watermark may lag. Unlike Fetch, ListOffsets does not show it until it has caught up.
	end := f.client.list(ctx, m, []cut.Partition{p}, queryEnd)[p]
	if end.err == nil && end.offset < tail.End {
		return false, about(p, fmt.Errorf("%w: it ends at offset %d, and the copy at %d", ErrDiverged, end.offset, tail.End))
	}
	if end.err != nil || tail.Batch == nil {
		return false, end.err
	}

	at := tail.Batch.LastOffset()
	all, err := f.fetch(ctx, m, m.Leader(p).Node, []Want{{p, at}}, Limits{Bytes: 1, PartitionBytes: 1})
	if err != nil {
		return false, about(p, err)
	}
	got := all[0]

	// The offset is out of range for a harmless reason only if the log start has passed it.
	if errors.Is(got.Err, kerr.OffsetOutOfRange) {
		if start := f.client.list(ctx, m, []cut.Partition{p}, queryStart)[p]; start.err == nil && at < start.offset {
			return false, nil
		}
	}
	if got.Err != nil {
		return false, got.Err
	}

	now, _, err := batch.Next(got.Batches)
	switch {
	case err != nil:
		return false, about(p, errOmitted)
	case SameBatch(now, tail.Batch):
		return true, nil
	case now.GivenUp(), tail.Compacted && (got.Converted > 0 || compactedFrom(now, tail.Batch)):
		return false, nil
	}
	return false, about(p, fmt.Errorf("%w: the batches at offset %d differ", ErrDiverged, at))
}

// SameBatch compares two headers, with length and checksum, except for the leader epoch.
func SameBatch(a, b batch.View) bool {
	return bytes.Equal(a[:frameLen], b[:frameLen]) && bytes.Equal(a[magicAt:batch.HeaderLen], b[magicAt:batch.HeaderLen])
}

// compactedFrom reports whether compaction explains that now is found in the place of old.
func compactedFrom(now, old batch.View) bool {
	if now.BaseOffset() > old.LastOffset() {
		return true
	}

	pid, epoch := now.Producer()
	oldPID, oldEpoch := old.Producer()
	sameOffsets := now.BaseOffset() == old.BaseOffset() && now.LastOffset() == old.LastOffset()
	sameProducer := pid == oldPID && epoch == oldEpoch
	cleaned := now.Count() < old.Count() || (now.Count() == old.Count() && now.Attrs().Horizon())
	return sameOffsets && sameProducer && cleaned
}
