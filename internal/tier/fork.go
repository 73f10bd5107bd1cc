package tier

import (
	"context"
	"slices"
	"strings"

	"sekali/internal/blob"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

// movesKept bounds claim.Moves.
const movesKept = 32

// Fork is a point from which another directory may have as good a right to the bucket as this cluster (B16). Only an
// operator can say which is the original, so what both need stays until a claim by command.
type Fork struct {
	Generation int64  // the backups up to it are common to both; 0: there is no fork
	Protest    string // the object that shows the other one; empty if that is 0.3.0, which leaves none
}

// String explains a fork to the operator.
func (f Fork) String() string {
	const rest = "No records are deleted in the bucket until a claim, which a test copy never needs. To see what one " +
		"would delete; run: sekali tier claim"
	if f.Protest == "" {
		return "the claim is from release 0.3.0, which cannot tell a data directory from its copies. " + rest
	}
	return "two directories have gone on from one snapshot of this cluster, and either may be the original. " + rest
}

// noteMove records that the directory goes on only because nobody has said that it is a copy. An original that is
// stopped has one of these generations, since it may have confirmed a pending claim.
func (c *claim) noteMove() {
	for _, name := range append([]string{c.Confirmed}, c.Pending...) {
		c.Moves = append(c.Moves, generationOf(name))
	}
	c.Moves = c.Moves[max(len(c.Moves)-movesKept, 0):]
}

// inherit marks a claim without homes if 0.3.0 has written it last.
func (c *claim) inherit() {
	released := func(name string) bool { return parseMark(name).lineage == "" }
	if len(c.Homes) == 0 && c.Confirmed != "" && (released(c.Confirmed) || slices.ContainsFunc(c.Pending, released)) {
		c.Inherited = c.newest()
		c.noteMove()
	}
}

// fork looks among the claims for a protest from where this cluster has moved. A protest from any other generation is
// a snapshot's for sure, since the directory that it was taken of has gone on in its own place.
func (c claim) fork(claims []blob.Object) Fork {
	f, lineage := Fork{Generation: c.Inherited}, parseMark(c.Confirmed).lineage
	for _, o := range claims {
		m := parseMark(o.Name)
		forgotten := len(c.Moves) == movesKept && m.generation < c.Moves[0]
		if m.protest && m.lineage == lineage && (forgotten || slices.Contains(c.Moves, m.generation)) {
			f = Fork{m.generation, o.Name}
			break // the names are in the order of their generations
		}
	}
	return f
}

// spares reports whether a fork keeps something that is dead in this cluster's eyes. Later backups are its own, and
// would fill the bucket.
func (f Fork) spares(name string) bool {
	if b, _, ok := tierformat.ParseBackup(name); ok {
		return b.Generation <= f.Generation
	}
	return name == f.Protest || !strings.HasPrefix(name, tierformat.ClaimsPrefix)
}

// endFork ends a fork in favour of this cluster. The protests then hold the sweep as any snapshot's do. Without a
// protest the moves stay, in case the original turns up after all.
func (t *Tier) endFork(ctx context.Context) error {
	return retry(func() error {
		state, c, listed, err := t.inspect(ctx)
		f := c.fork(listed)
		if err != nil || f.Generation == 0 {
			return err
		}
		if c.Inherited = 0; f.Protest != "" {
			c.Moves = nil
		}
		return t.swap(ctx, state, c.op())
	})
}

// Pedigree is what a bucket's claims say of the metadata in one of its backups.
type Pedigree struct {
	Fork   Fork
	Ousted bool // the bucket was taken over after the backup
}

// PedigreeOf only reads the bucket.
func PedigreeOf(ctx context.Context, bucket blob.Store, state *meta.State) (Pedigree, error) {
	listed, err := bucket.List(ctx, tierformat.ClaimsPrefix)
	c := readClaim(state)
	own, newest := parseMark(c.Confirmed), newestClaim(listed)
	return Pedigree{c.fork(listed), own.lineage != "" && newest.lineage != "" && own.lineage != newest.lineage}, err
}

// newestClaim is zero if there is none.
func newestClaim(listed []blob.Object) (newest mark) {
	for _, o := range listed {
		if generationOf(o.Name) > newest.generation {
			newest = parseMark(o.Name)
		}
	}
	return newest
}
