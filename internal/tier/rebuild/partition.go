package rebuild

import (
	"cmp"
	"context"
	"slices"

	"github.com/cespare/xxhash/v2"

	"sekali/internal/blob"
	"sekali/internal/tier/tierformat"
)

// partition is the search for one manifest.
type partition struct {
	bucket blob.Store
	id     tierformat.ID
	key    tierformat.Key
	limit  int64 // the sequence number of the lost manifest

	abandoned  map[int64]bool // the eras whose objects are left out, on trial
	exhaustive bool           // objects are chosen by the key's hash alone

	sizes   map[string]int64
	logs    []tierformat.Name
	indexed map[tierformat.Name]*piece // nil: the object is not whole
	proven  bool                       // the last result has the key's hashes, so it is what was published
	ties    [][2]tierformat.Object     // the attempts between which the chain chose; they may divide records otherwise
}

// piece is an object that the manifest may have listed. If only its index describes it, Next is the end of its batches.
type piece struct {
	tierformat.Object
	epochs  []tierformat.Epoch
	unread  []tierformat.Chunk // they have the epochs and GivenUp
	damaged bool               // a chunk could not be read, so epochs may be missing
}

// list notes the partition's objects and returns its manifests.
func (p *partition) list(ctx context.Context) (manifests []base, _ error) {
	listed, err := p.bucket.List(ctx, p.id.Prefix())
	for _, o := range listed {
		p.sizes[o.Name] = o.Size
		switch n, ok := tierformat.ParseName(o.Name); {
		case ok && n.Suffix == tierformat.ManifestSuffix:
			manifests = append(manifests, base{name: n, sure: n.Seq})
		case ok && n.Suffix == tierformat.LogSuffix && n.Seq <= p.limit && n.From < p.key.End:
			p.logs = append(p.logs, n)
		}
	}
	return manifests, err
}

// build completes a manifest by the listed objects from a sequence number on.
func (p *partition) build(ctx context.Context, known tierformat.Manifest, from int64) (tierformat.Manifest, error) {
	m := tierformat.Manifest{ID: p.id, End: p.key.End}
	pieces, err := p.candidates(ctx, known, from)
	if err != nil {
		return m, err
	}
	chain, holes, err := p.chain(ctx, pieces)
	if err != nil {
		return m, err
	}

	// The chain runs backwards. Each object ends where the next begins, and is cut if it has batches beyond that.
	next := m.End
	for _, c := range chain {
		o := c.Object
		o.Cut = o.Cut || o.Next > next
		o.Next = next
		next = o.From
		m.Objects = append(m.Objects, o)
	}
	m.Start = next
	slices.Reverse(m.Objects)
	if err := p.confirm(ctx, m, holes); err != nil {
		return m, err
	}

	// Only a manifest that fits the key is worth the downloads that give the leader epochs.
	for i, o := range m.Objects {
		if o.Next <= p.key.Start {
			continue
		}
		c := chain[len(chain)-1-i]
		if err := p.read(ctx, c); err != nil {
			return m, err
		}
		m.Objects[i].GivenUp = c.GivenUp
		for _, e := range c.epochs {
			if e.Start < o.Next {
				m.BeginEpoch(e.Epoch, e.Start)
			}
		}
	}
	return m.Within(p.key.Start, p.key.End), nil
}

// counts reports whether an upload may be of the partition's history.
func (p *partition) counts(seq int64) bool {
	return seq <= p.limit && !p.abandoned[tierformat.Era(seq)]
}

// candidates returns the objects of a known manifest, and the other listed ones from a sequence number on. Those that
// end last come first.
func (p *partition) candidates(ctx context.Context, known tierformat.Manifest, from int64) (all []*piece, _ error) {
	described := map[string]bool{}
	for _, o := range known.Objects {
		if p.counts(o.Seq) && known.Start <= max(o.From, p.key.Start) { // or it lacks the first epochs
			described[o.Log(p.id)] = true
			all = append(all, &piece{Object: o, epochs: known.Within(o.From, o.Next).Epochs})
		}
	}

	for _, n := range p.logs {
		if n.Seq < from || !p.counts(n.Seq) || described[n.String()] {
			continue
		}
		c, err := p.index(ctx, n)
		if err != nil {
			return nil, err
		}
		if c != nil {
			all = append(all, c)
		}
	}

	slices.SortStableFunc(all, func(a, b *piece) int {
		return cmp.Or(cmp.Compare(b.Next, a.Next), cmp.Compare(b.From, a.From))
	})
	return all, nil
}

// index describes a listed object by its index, which it downloads once. It returns nil for one that is not whole.
func (p *partition) index(ctx context.Context, n tierformat.Name) (*piece, error) {
	if c, done := p.indexed[n]; done {
		return c, nil
	}

	o, x, err := Describe(ctx, p.bucket, n, p.sizes[n.String()])
	if IsLoss(err) {
		p.indexed[n] = nil
		return nil, nil
	}
	o.Written = p.key.Written
	p.indexed[n] = &piece{Object: o, unread: x.Chunks}
	return p.indexed[n], err
}

// Describe returns what its index says of the batches with that name and size. Next is the end of the last batch.
func Describe(ctx context.Context, bucket blob.Store, n tierformat.Name, size int64,
) (o tierformat.Object, x tierformat.Index, err error) {
	o = tierformat.Object{From: n.From, Next: n.From, Seq: n.Seq, Tag: n.Tag, Size: size, MaxTime: -1}
	b, err := blob.GetAll(ctx, bucket, o.Index(n.ID))
	if err != nil {
		return o, x, err
	}

	o.IndexSize, o.IndexHash = int64(len(b)), xxhash.Sum64(b)
	x, err = tierformat.DecodeIndex(n.ID, o, b)
	for _, c := range x.Chunks {
		o.Next, o.MaxTime = max(o.Next, c.Next), max(o.MaxTime, c.MaxTime)
	}
	return o, x, err
}

// chain picks the objects from the tier end backwards, as far as the key sums them up. It also returns the offsets
// that none has: either compaction removed them before the upload, or an object is missing.
func (p *partition) chain(ctx context.Context, pieces []*piece) (chain []*piece, holes []Hole, _ error) {
	p.ties = nil
	if p.exhaustive {
		chain, err := p.provenChain(pieces)
		return chain, nil, err
	}

	var rivals []*piece
	for next, low := p.key.End, min(p.key.Start, p.key.Oldest.Next); next > low; {
		// The rivals are the pieces that have the offset before next, or else those that end nearest below it.
		rivals = slices.DeleteFunc(rivals, func(c *piece) bool { return c.From >= next })
		reach := next
		for ; len(pieces) > 0 && (len(rivals) == 0 || pieces[0].Next >= reach); pieces = pieces[1:] {
			if c := pieces[0]; c.From < next {
				rivals = append(rivals, c)
				reach = min(reach, c.Next)
			}
		}
		if len(rivals) == 0 {
			return chain, append(holes, Hole{low, next}), nil
		}

		best, err := p.pick(ctx, rivals, next)
		if err != nil {
			return nil, nil, err
		}
		if best.Next < next {
			holes = append(holes, Hole{best.Next, next})
		}
		chain = append(chain, best)
		next = best.From
	}
	return chain, holes, nil
}

// listed reports whether the bucket has a piece's batches in their whole size.
func (p *partition) listed(c *piece) bool { return p.sizes[c.Log(p.id)] == c.Size }

// pick returns the published one of the objects that have the offset before next. Of uploads with the same sequence
// number that is the last, and so the one by the latest leader.
func (p *partition) pick(ctx context.Context, rivals []*piece, next int64) (*piece, error) {
	order := func(a, b *piece) int { return cmp.Or(cmp.Compare(b.Seq, a.Seq), prefer(p.listed(a), p.listed(b))) }
	best := slices.MinFunc(rivals, order)
	for _, c := range rivals {
		if order(best, c) != 0 || c.IndexHash == best.IndexHash {
			continue
		}
		if err := cmp.Or(p.read(ctx, best), p.read(ctx, c)); err != nil {
			return nil, err
		}

		epoch := func(c *piece) int32 { return tierformat.Manifest{Epochs: c.epochs}.EpochAt(next - 1) }
		last := func(c *piece) bool { return next == p.key.End && epoch(c) == p.key.Epoch }
		// The key has the epoch of its last offset, which rules out what a deposed leader uploaded for that offset.
		readsOtherEpoch := func(c *piece) bool { return !last(c) && !c.damaged && c.Next >= next }
		bestWins := last(best) && readsOtherEpoch(c)
		rivalWins := last(c) && readsOtherEpoch(best)
		if !bestWins && !rivalWins {
			p.ties = append(p.ties, [2]tierformat.Object{best.Object, c.Object})
		}

		// The better one has the key's last epoch, or else the higher epoch, or else ends exactly at next.
		if cmp.Or(prefer(last(c), last(best)), cmp.Compare(epoch(best), epoch(c)),
			prefer(c.Next == next, best.Next == next)) < 0 {
			best = c
		}
	}
	return best, nil
}

// read takes from the batches what an index does not say. Damage is left to those who read the records, or it would
// keep them from all others.
func (p *partition) read(ctx context.Context, c *piece) error {
	for ; len(c.unread) > 0; c.unread = c.unread[1:] {
		b, err := tierformat.LoadChunk(ctx, p.bucket, p.id, c.Object, c.unread[0])
		if err != nil && !IsLoss(err) {
			return err
		}
		c.damaged = c.damaged || err != nil

		m := tierformat.Manifest{Epochs: c.epochs}
		for _, v := range tierformat.Batches(b, c.From, c.Next) {
			c.GivenUp = c.GivenUp || v.GivenUp()
			if len(m.Epochs) == 0 {
				m.BeginEpoch(v.LeaderEpoch(), c.From)
			} else {
				m.BeginEpoch(v.LeaderEpoch(), v.BaseOffset())
			}
		}
		c.epochs = m.Epochs
	}
	return nil
}

// confirm holds m against the sums in the key. These begin at the key's oldest object, which may have been deleted
// since, and depend on the objects' borders. If they cannot be compared, it is enough that no offset is lacking.
func (p *partition) confirm(ctx context.Context, m tierformat.Manifest, holes []Hole) error {
	k := p.key
	exact := p.sumsUp(m)
	p.proven = exact && k.Hash != 0
	switch {
	case p.proven:
		return nil
	case exact:
	case len(holes) == 0 && len(p.ties) == 0:
		return errMismatch
	case len(holes) > 0 && holes[0].Next > k.Start:
		return Hole{max(holes[0].From, k.Start), holes[0].Next}
	}

	for _, tie := range p.ties { // epochs cannot tell the upload of a twin that lost the claim from the published one
		if err := p.agree(ctx, tie[:1], tie[1:]); err != nil {
			return err
		}
	}
	return nil
}

// sumsUp reports whether m has the sums in the key.
func (p *partition) sumsUp(m tierformat.Manifest) bool {
	k := p.key
	rest := tierformat.Key{Start: k.Oldest.Next, End: k.End}.Summing(m)
	all := k.Summing(m)
	if k.Hash == 0 {
		rest.Hash, all.Hash = 0, 0
	}

	reachesBack := m.Start <= min(k.Start, k.Oldest.Next)
	restFits := rest.Bytes == k.Bytes-k.Oldest.Bytes && rest.Hash == k.Hash-k.OldestHash
	allFits := all.Bytes == k.Bytes && all.MaxTime == k.MaxTime && all.Hash == k.Hash
	oldestDeleted := k.Start >= k.Oldest.Next
	return reachesBack && restFits && (oldestDeleted || allFits)
}
