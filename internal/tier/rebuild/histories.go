package rebuild

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"sekali/internal/tier/tierformat"
)

// erasMax bounds the eras whose combinations are tried.
const erasMax = 6

// ErrAmbiguous means that the bucket has several histories that fit the key, so that a choice would be a guess.
var ErrAmbiguous = errors.New("the bucket has objects of several histories that fit the metadata")

// earlierEras returns those with objects, before that of the lost manifest. The partition continues only some of them.
func (p *partition) earlierEras() (eras []int64) {
	for _, n := range p.logs {
		if era := tierformat.Era(n.Seq); era < tierformat.Era(p.limit) {
			eras = append(eras, era)
		}
	}
	slices.Sort(eras)
	return slices.Compact(eras)
}

// onlyHistory builds the manifest from each choice of the eras. Unless the key's hashes prove one, all that fit must
// have the same records. If none does, the error is that for all eras together.
func (p *partition) onlyHistory(ctx context.Context, eras []int64, bases []base) (tierformat.Manifest, error) {
	var fit []tierformat.Manifest
	var unfit error
	for without := range 1 << min(len(eras), erasMax) { // bit i leaves out eras[i]
		for i, era := range eras {
			p.abandoned[era] = without>>i&1 == 1
		}
		usable := slices.DeleteFunc(slices.Clone(bases), func(c base) bool { return !p.counts(c.name.Seq) })
		m, err := p.buildOnAny(ctx, usable)
		if err == nil && p.key.Epoch >= 0 && m.End > m.Start && m.EpochAt(m.End-1) != p.key.Epoch {
			err = errMismatch
		}

		switch {
		case misfit(err):
			unfit = cmp.Or(unfit, err)
		case err != nil, p.proven:
			return m, err
		default:
			fit = append(fit, m)
		}
	}

	p.proven = false
	if len(eras) > erasMax {
		return tierformat.Manifest{}, ErrAmbiguous
	}
	if len(fit) == 0 {
		return tierformat.Manifest{}, unfit
	}

	for _, m := range fit[1:] {
		if err := p.agree(ctx, fit[0].Objects, m.Objects); err != nil {
			return m, err
		}
	}
	return fit[0], nil
}

// agree fails unless two rows of objects give the same batches. They may divide them otherwise.
func (p *partition) agree(ctx context.Context, a, b []tierformat.Object) error {
	for _, x := range a {
		for _, y := range (tierformat.Manifest{Objects: b}).Overlap(max(x.From, p.key.Start), min(x.Next, p.key.End)) {
			if x.From == y.From && x.IndexHash == y.IndexHash {
				continue
			}

			from, next := max(x.From, y.From, p.key.Start), min(x.Next, y.Next, p.key.End)
			sumX, errX := p.sum(ctx, x, from, next)
			sumY, errY := p.sum(ctx, y, from, next)
			if err := cmp.Or(errX, errY); err != nil && !IsLoss(err) {
				return err
			} else if err != nil || sumX != sumY {
				return fmt.Errorf("%w, such as %s and %s", ErrAmbiguous, x.Log(p.id), y.Log(p.id))
			}
		}
	}
	return nil
}

// sum hashes the batches of an object that have offsets in [from, next).
func (p *partition) sum(ctx context.Context, o tierformat.Object, from, next int64) (uint64, error) {
	x, err := tierformat.LoadIndex(ctx, p.bucket, p.id, o)
	sum := xxhash.New()
	for _, c := range x.Chunks {
		if c.Next <= from || c.From >= next {
			continue
		}

		b, err := tierformat.LoadChunk(ctx, p.bucket, p.id, o, c)
		if err != nil {
			return 0, err
		}
		for _, v := range tierformat.Batches(b, from, next) {
			_, _ = sum.Write(v) // it cannot fail
		}
	}
	return sum.Sum64(), err
}
