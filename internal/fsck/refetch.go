package fsck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"sekali/internal/blob"
	"sekali/internal/storage/store"
	"sekali/internal/tier/stored"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
	"sekali/segment"
)

// loss is offsets [from, to) that a repair would replace by batches without records.
type loss struct {
	from, to int64
	absent   bool // no file has bytes of them
}

func (r *repair) losses() (all []loss) {
	for _, b := range r.breaches {
		if !b.kept {
			all = append(all, loss{b.first, b.next, b.pos == b.to})
		}
	}
	for _, s := range r.shrunk {
		all = append(all, loss{s.Base, s.End, false})
	}
	if r.cuts() {
		all = append(all, loss{r.to, r.oldEnd, len(r.segs) == 0})
	}
	return all
}

// refetch plans to download the damaged segments that were uploaded. Reads prefer the disk, so records that are given
// up there would be skipped although the bucket has them. All other repairs of partitions wait for the next run, since
// they were planned around the loss.
func (k *checker) refetch(parts []*partCheck) {
	for _, p := range parts {
		t := k.tiers[p.place()]
		if p.fix == nil || k.node || k.acceptLoss {
			continue
		}

		for _, l := range p.fix.losses() {
			l.from = max(l.from, p.start)
			k.refetchLoss(p, t, l)
		}
		if k.tierState != nil && !store.IsInternalName(p.out.Topic) {
			k.refetchUnlisted(p, t.End)
		}
	}
}

// refetchUnlisted looks above the tier end, since a repair of the metadata ends each key at the local start.
func (k *checker) refetchUnlisted(p *partCheck, tierEnd int64) {
	log, ok := k.localLog(p.out.name())
	if !ok {
		log.TP = store.TP{Topic: p.out.Topic, ID: p.id, Partition: p.out.Partition}
	}

	for _, l := range append(p.fix.losses(), loss{p.fix.start, p.fix.newStart, true}) {
		l.from = max(l.from, tierEnd, p.fix.start)
		if l.from >= l.to {
			continue
		}

		t, err := stored.Unlisted(context.Background(), stored.Bucket(k.fs, k.dir, k.bucket), log, l.from, l.to)
		if err = cmp.Or(k.bucketErr, err); err != nil {
			k.cannotRefetch(p, l, err)
			return
		}
		t.End = min(t.End, max(l.to, p.fix.end())) // a restore has given up what lies behind the log
		k.refetchLoss(p, t, l)
	}
}

// refetchLoss plans to download the part of a loss that the bucket has.
func (k *checker) refetchLoss(p *partCheck, t stored.Partition, l loss) {
	l.from, l.to = max(l.from, t.Start), min(l.to, t.End)
	if l.from >= l.to {
		return
	}

	k.stuck = true
	if err := k.refetchRange(p.fix, t, l); err != nil {
		k.cannotRefetch(p, l, err)
	}
}

func (k *checker) cannotRefetch(p *partCheck, l loss, err error) {
	k.stuck = true
	k.damage(p.out.name(), -1, ruleTier, fmt.Sprintf("the repair cannot take %s from the bucket: %v",
		span(l.from, l.to-1), err), giveBucket+orAcceptLoss)
}

// refetchRange plans all that is possible, and returns the first obstacle.
func (k *checker) refetchRange(r *repair, t stored.Partition, l loss) error {
	if k.bucketErr != nil {
		return k.bucketErr
	}

	bucket := stored.Bucket(k.fs, k.dir, k.bucket)
	m, obstacle := tierformat.LoadManifest(context.Background(), bucket, t.Key)
	for _, o := range m.Overlap(l.from, l.to) {
		err := fmt.Errorf("%s has other borders than the segments on the disk", o.Log(t.ID()))
		if r.isSegment(o, l) {
			err = t.WriteSegment(context.Background(), bucket, o, io.Discard)
		}
		obstacle = cmp.Or(obstacle, err)
		if err == nil {
			k.mend(fmt.Sprintf("download %s from the bucket; repair again if damage remains",
				r.path(segment.Name(o.From, segment.LogSuffix))),
				func(fs vfs.FS, _ string) error { return r.download(fs, bucket, t, o) })
		}
	}
	return obstacle
}

// isSegment reports whether an object can take the place of one damaged or missing file.
func (r *repair) isSegment(o tierformat.Object, l loss) bool {
	i, there := slices.BinarySearchFunc(r.segs, o.From,
		func(s segFile, base int64) int { return cmp.Compare(s.base, base) })
	later := r.segs[i+btoi(there):]
	overlapsNext := len(later) > 0 && later[0].base < o.Next
	meetsNext := len(later) > 0 && later[0].base == o.Next

	switch {
	case o.Cut || overlapsNext:
		return false
	case !there:
		return l.absent && (i == 0 || l.from <= o.From)
	}
	return r.segs[i].suffix == "" && (r.segs[i].size <= o.Size || meetsNext)
}

// download keeps the damaged file aside. A crash leaves it in place or missing, and the next repair begins again.
func (r *repair) download(fs vfs.FS, bucket blob.Store, t stored.Partition, o tierformat.Object) error {
	if err := vfs.MkdirAllSync(fs, r.dir, 0o755); err != nil {
		return err
	}

	aside, err := r.aside(fs, o.From)
	if err != nil {
		return err
	}

	name := r.path(segment.Name(o.From, segment.LogSuffix))
	partial := name + ".tmp"
	f, err := fs.OpenFile(partial, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}

	err = errors.Join(t.WriteSegment(context.Background(), bucket, o, io.NewOffsetWriter(f, 0)), f.Datasync(), f.Close())
	if err == nil {
		err = vfs.IgnoreMissing(fs.Rename(name, aside))
	}
	if err != nil {
		return errors.Join(err, fs.Remove(partial))
	}
	return errors.Join(fs.Rename(partial, name), fs.SyncDir(r.dir))
}
