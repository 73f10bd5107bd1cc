// Package rebuild works out a partition's lost manifest from its key, from other manifests and from the objects. It
// only reads the bucket.
//
// A bucket also has the objects of uploads that failed, and of histories that a restore gave up. Of all objects with an
// offset, the published one has the highest sequence number up to that of the lost manifest: had an earlier one been
// published, the offset would not have been uploaded again. The sums in the key then confirm the result.
//
// That holds among the eras that the partition continues. An era is the time from one takeover to the next, and a
// restore may go back behind any. The hashes in the key show which ones count, or else a manifest of the present
// history does. Without either, exactly one history must fit the key.
//
// Where these rules give no result, a bounded search tries all rows of objects, and takes one that the hashes prove.
package rebuild

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"sekali/internal/blob"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tierformat"
)

// basesMax is how many other manifests are tried before the objects alone are.
const basesMax = 8

// errMismatch means that the objects cover all offsets but are not those that the key sums up.
var errMismatch = errors.New("the objects in the bucket are not those that the metadata describes")

// errNoBase means that none of some manifests can be read.
var errNoBase = fmt.Errorf("%w", errMismatch)

// Hole is the error for offsets [From, Next) of which neither a manifest nor a whole object is left.
type Hole struct{ From, Next int64 }

// Error implements error.
func (h Hole) Error() string {
	return fmt.Sprintf("the bucket has no object for offsets %d to %d", h.From, h.Next-1)
}

// IsLoss tells an object that is missing or damaged from a request that failed.
func IsLoss(err error) bool {
	return errors.Is(err, blob.ErrNotFound) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, tierformat.ErrDamaged)
}

// Takeover is the cluster's last one, or zero.
type Takeover struct {
	Generation int64
	Seq        int64 // the least sequence number of an upload since
}

// Builder rebuilds the manifests of one bucket.
type Builder struct {
	bucket blob.Store
	copies map[tierformat.ID][]base // the manifests in backups
}

// base is a manifest that gives the older objects.
type base struct {
	prefix string
	name   tierformat.Name
	// sure is the sequence number below which it knows better than the listing. A manifest outside a backup may be that
	// of a failed upload, so it is not sure of its own.
	sure int64
	// current means that it is in a backup since the last takeover, and so shows which history the cluster continues.
	current bool
}

// New lists the backups.
func New(ctx context.Context, bucket blob.Store, last Takeover) (*Builder, error) {
	listed, err := bucket.List(ctx, tierformat.BackupsPrefix)
	b := &Builder{bucket: bucket, copies: map[tierformat.ID][]base{}}
	for _, o := range slices.Backward(listed) {
		stamp, file, inBackup := tierformat.ParseBackup(o.Name)
		name, _ := strings.CutPrefix(file, store.ManifestsDir+"/")
		if n, ok := tierformat.ParseName(name); ok && inBackup && n.Suffix == tierformat.ManifestSuffix {
			c := base{strings.TrimSuffix(o.Name, name), n, n.Seq + 1, stamp.Generation >= last.Generation}
			if c.current {
				c.sure = max(c.sure, last.Seq)
			}
			b.copies[n.ID] = append(b.copies[n.ID], c)
		}
	}
	return b, err
}

// Manifest returns what a key holds. It downloads the objects that no other manifest lists, for their leader epochs,
// and dates them as the newest in the key, so that none expires early. proven reports that the key's hashes confirm the
// result. Otherwise only offsets, sizes and epochs do, which cannot tell a lost object from an abandoned one like it.
func (b *Builder) Manifest(ctx context.Context, id tierformat.ID, k tierformat.Key,
) (m tierformat.Manifest, proven bool, err error) {
	lost, _ := tierformat.ParseName(k.Manifest)
	p := &partition{bucket: b.bucket, id: id, key: k, limit: lost.Seq, sizes: map[string]int64{},
		indexed: map[tierformat.Name]*piece{}, abandoned: map[int64]bool{}}

	bases, err := p.list(ctx)
	if err != nil {
		return m, false, err
	}
	bases = append(bases, b.copies[id]...)
	slices.SortStableFunc(bases, func(a, b base) int {
		return cmp.Or(prefer(a.name == lost, b.name == lost), cmp.Compare(b.sure, a.sure),
			cmp.Compare(b.name.Seq, a.name.Seq))
	})

	// If the rules give no result, the key's hash may still single out a row of objects.
	m, err = p.search(ctx, bases)
	if k.Hash != 0 && (misfit(err) || errors.Is(err, ErrAmbiguous)) {
		p.exhaustive = true
		if exact, failed := p.onlyHistory(ctx, p.earlierEras(), bases); !misfit(failed) {
			m, err = exact, failed
		}
	}
	return m, p.proven, err
}

// search tries the manifests of the present history as bases, and then each history that the bucket has.
func (p *partition) search(ctx context.Context, bases []base) (tierformat.Manifest, error) {
	eras := p.earlierEras()
	if len(eras) == 0 {
		return p.buildOnAny(ctx, bases)
	}

	own := slices.DeleteFunc(slices.Clone(bases), func(c base) bool {
		return !c.current && tierformat.Era(c.name.Seq) != tierformat.Era(p.limit)
	})
	m, ownErr := p.buildOn(ctx, own)
	if !misfit(ownErr) {
		return m, ownErr
	}

	m, err := p.onlyHistory(ctx, eras, bases)
	if !errors.Is(ownErr, errNoBase) && !p.proven && (err == nil || misfit(err)) {
		return tierformat.Manifest{}, ownErr // an abandoned history must not fill what the present one has lost
	}
	return m, err
}

// misfit reports whether the objects were read, and do not give what the key holds.
func misfit(err error) bool { return errors.Is(err, errMismatch) || errors.As(err, new(Hole)) }

// buildOnAny is buildOn, and failing that takes the objects alone.
func (p *partition) buildOnAny(ctx context.Context, bases []base) (tierformat.Manifest, error) {
	if m, err := p.buildOn(ctx, bases); !misfit(err) {
		return m, err
	}
	return p.build(ctx, tierformat.Manifest{}, 0)
}

// buildOn completes the first of some manifests that leads to what the key holds, or fails as the first.
func (p *partition) buildOn(ctx context.Context, bases []base) (tierformat.Manifest, error) {
	tried := map[tierformat.Name]bool{}
	var unfit error
	for _, c := range bases {
		if tried[c.name] || len(tried) == basesMax {
			continue
		}

		known, err := tierformat.LoadNamed(ctx, p.bucket, c.prefix, c.name.String())
		if IsLoss(err) {
			continue
		}
		if err != nil {
			return known, err
		}

		tried[c.name] = true
		m, err := p.build(ctx, known, c.sure)
		if !misfit(err) {
			return m, err
		}
		unfit = cmp.Or(unfit, err)
	}
	return tierformat.Manifest{}, cmp.Or(unfit, errNoBase)
}

// prefer sorts the one first for which something holds.
func prefer(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
