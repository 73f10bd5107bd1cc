package tierbackup

import (
	"cmp"
	"context"
	"slices"
	"sort"

	"sekali/internal/storage/store"
	"sekali/internal/tier/tierformat"
	"sekali/internal/tier/tierstatus"
	"sekali/meta"
)

// Log is what a claimant has of a partition on its disk.
type Log struct {
	Start, End int64
	EpochAt    func(offset int64) int32
	PrintAt    func(offset int64) (Print, error) // of the first batch that ends at or above it; for Claimant.Compare
}

// Claimant is a cluster that may take the bucket over.
type Claimant struct {
	State *meta.State
	Log   func(tierformat.ID) Log // for the partitions in State
	// Compare is set if the claimant may have begun the same leader epochs as another copy. The records are then
	// compared, as long as it returns true.
	Compare func() bool
}

// Losses returns the records in the bucket that a claimant lacks, in the order of their partitions. behind says that
// the newest backup has some of them, or a partition that the claimant lacks.
func (s *Survey) Losses(ctx context.Context, c Claimant) (losses []tierstatus.Loss, behind bool, _ error) {
	own, err := partitionsIn(c.State)
	if err != nil {
		return nil, false, err
	}

	for id := range s.partitions() {
		tp, has := own[id]
		saved, inBackup := s.newest.logs[id]
		backed, once := keyIn(s.newest.state, id)
		if !has && !inBackup && once {
			continue // its deletion was ordered before the backup
		}

		var k tierformat.Key
		var log Log
		if has {
			k, _ = keyIn(c.State, id)
			log = c.Log(id)
		}

		// An earlier takeover has given up what is older than it, but only here: the claimant may have taken another bucket.
		takeover := tierformat.Era(k.Seq)
		if once {
			takeover = min(takeover, tierformat.Era(backed.Seq))
		}
		uploads, err := s.uploads(ctx, id, takeover)
		if err != nil {
			return nil, false, err
		}

		// From these offsets on, the claimant lacks the backup's records and the uploaded ones. Where epochs may mislead, a
		// comparison of the records can only lower them.
		lacking := firstLacking(saved, k, log)
		notUploaded := firstLacking(uploads, k, log)
		if has && c.Compare != nil {
			with := comparison{Survey: s, id: id, log: log, patient: c.Compare}
			with.own, err = tierformat.LoadManifest(ctx, s.bucket, k)
			if err != nil {
				with.own = tierformat.Manifest{Start: k.Start, End: k.End}
			}
			lacking = with.firstOther(ctx, saved, with.saved(ctx, saved), lacking)
			notUploaded = with.firstOther(ctx, uploads, with.uploaded(ctx, uploads), notUploaded)
		}

		if inBackup && (!has || lacking < saved.End) {
			behind = true
		}

		l := tierstatus.Loss{Partition: id.Partition, Last: -1,
			Topic: cmp.Or(tp.Topic, s.newest.names[id].Topic, store.TopicID(id.Topic).String())}
		if len(uploads.Objects) > 0 && uploads.Objects[0].Next <= k.Start { // the claimant has deleted them
			losses = append(losses, extend(l, uploads, uploads.Start, min(k.Start, uploads.End)))
			uploads = uploads.Within(k.Start, uploads.End)
		}
		l = extend(l, uploads, max(notUploaded, uploads.Start), uploads.End)
		l = extend(l, saved, lacking, saved.End)
		if l.Last >= 0 {
			losses = append(losses, l)
		}
	}

	slices.SortFunc(losses, func(a, b tierstatus.Loss) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.First, b.First))
	})
	return losses, behind, nil
}

func (s *Survey) partitions() map[tierformat.ID]bool {
	all := map[tierformat.ID]bool{}
	for id := range s.objects {
		all[id] = true
	}
	for id := range s.newest.logs {
		all[id] = true
	}
	return all
}

// firstLacking returns the offset from which a claimant lacks the records of m, or has others in their place. As
// between replicas, the leader epochs tell. What lies between its key and its log it will find in the bucket (B5), or
// has deleted.
func firstLacking(m tierformat.Manifest, k tierformat.Key, log Log) int64 {
	return m.Start + int64(sort.Search(int(m.End-m.Start), func(i int) bool {
		offset := m.Start + int64(i)
		switch epoch := m.EpochAt(offset); {
		case offset < k.End:
			return k.Epoch >= 0 && epoch > k.Epoch
		case offset < log.Start:
			return false
		case offset >= log.End:
			return true
		default:
			return epoch >= 0 && epoch != log.EpochAt(offset)
		}
	}))
}

// extend adds the offsets [from, next) of m to a loss, whose Last is negative while it has none.
func extend(l tierstatus.Loss, m tierformat.Manifest, from, next int64) tierstatus.Loss {
	if from >= next {
		return l
	}

	if l.Last < 0 {
		l.First = from
	}
	for _, o := range m.Overlap(from, next) {
		extendsStart := o.From < l.First && from < l.First
		if o.Next-1 > l.Last || extendsStart { // or it is counted already
			l.Bytes += o.Size
		}
	}
	l.First, l.Last = min(l.First, from), max(l.Last, next-1)
	return l
}
