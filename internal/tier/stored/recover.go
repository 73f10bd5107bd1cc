package stored

import (
	"cmp"
	"context"
	"math"

	"sekali/internal/blob"
	"sekali/internal/storage/checkpoint"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

// Log is what Recover needs to know of a partition on the disk.
type Log struct {
	TP     store.TP
	Start  int64
	Epochs []checkpoint.Epoch
}

// startEpoch is a leader epoch that no batch before the log's start exceeds.
func (l Log) startEpoch() int32 {
	epoch := int32(math.MaxInt32)
	for i, e := range l.Epochs {
		if i == 0 || e.Start <= l.Start {
			epoch = e.Epoch
		}
	}
	return epoch
}

// Recover returns the tier that leads up to a log, and the change that metadata with lost records needs for it. The
// bucket is a result of Bucket.
//
// After a restore the bucket has manifests of two histories, of which the later has the higher leader epochs. The log
// continues the one whose epoch before its start is the highest that does not exceed its own.
func Recover(ctx context.Context, bucket blob.Store, state *meta.State, log Log) (Partition, []meta.Op, error) {
	p := Partition{TP: log.TP}
	if it, ok := state.Get(p.ID().Key()); ok {
		p.Key, _ = tierformat.DecodeKey(it.Value) // a damaged key is a lost one
	}
	if log.Start == 0 && !p.Holds() {
		return p, nil, nil
	}

	names, err := manifestNames(ctx, bucket, p.ID())
	if err != nil {
		return p, nil, err
	}

	best, bestSeq := p, int64(-1)
	nextSeq := p.Seq
	latest := int32(-1)
	for _, n := range names {
		nextSeq = max(nextSeq, n.Seq+1)
		if n.Seq < p.Seq && n.String() != p.Manifest {
			continue
		}
		m, err := tierformat.LoadNamed(ctx, bucket, "", n.String())
		if err != nil && !IsLoss(err) {
			return p, nil, err
		}

		// What the log has itself is uploaded again.
		found := p.Holding(n.String(), m.Within(p.Start, log.Start))
		if !found.Holds() {
			found.Key = found.EmptyAt(max(p.Start, log.Start))
		}
		if err != nil || found.Epoch > log.startEpoch() {
			continue
		}

		latest = max(latest, found.Epoch)
		better := bestSeq < 0 || cmp.Or(cmp.Compare(found.Epoch, best.Epoch), cmp.Compare(n.Seq, bestSeq)) > 0
		if better && m.End >= log.Start {
			best, bestSeq = found, n.Seq
		}
	}

	otherHistory := best.Holds() && best.Epoch < latest // only that one reaches the log
	if bestSeq < 0 || otherHistory {
		return p, nil, nil
	}
	best.Seq = nextSeq
	return best, []meta.Op{best.Op()}, nil
}

func manifestNames(ctx context.Context, bucket blob.Store, id tierformat.ID) (names []tierformat.Name, err error) {
	places := []blob.Store{bucket}
	if o, ok := bucket.(overlay); ok {
		places = append(places, o.local)
	}

	for _, place := range places {
		objects, err := place.List(ctx, id.Prefix())
		if err != nil {
			return nil, err
		}
		for _, o := range objects {
			if n, ok := tierformat.ParseName(o.Name); ok && n.Suffix == tierformat.ManifestSuffix {
				names = append(names, n)
			}
		}
	}
	return names, nil
}
