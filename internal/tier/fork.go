package tier

import (
	"context"
	"slices"
	"strings"

	"sekali/internal/blob"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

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

// inherit marks a claim without homes if 0.3.0 has written it last.
func (c *claim) inherit(now int64) {
	released := func(name string) bool { return parseMark(name).lineage == "" }
	if len(c.Homes) == 0 && c.Confirmed != "" && (released(c.Confirmed) || slices.ContainsFunc(c.Pending, released)) {
		c.Inherited, c.InheritedMs = c.newest(), now
	}
}

// Overdue reports whether the claim from 0.3.0 keeps what could otherwise go: the delete delay of that release has
// passed, and none of the nodes runs it any more. 0.3.0 records no home.
func Overdue(state *meta.State, nodes []int32, now int64) bool {
	c := readClaim(state)
	return c.Inherited > 0 && now-c.InheritedMs >= unstatedDelay.Milliseconds() &&
		!slices.ContainsFunc(nodes, func(id int32) bool { return c.Homes[id].Inode == 0 })
}

// fork looks among the claims for a protest that no operator has overruled. None is a snapshot's for sure: a clone of
// a machine's memory has seen no move, and neither has a snapshot that gets the device of its original.
func (c claim) fork(claims []blob.Object) Fork {
	lineage := parseMark(c.Confirmed).lineage
	for _, o := range claims { // the names are in the order of their generations
		if m := parseMark(o.Name); m.protest && m.lineage == lineage && m.generation > c.Overruled {
			return Fork{m.generation, o.Name}
		}
	}
	return Fork{Generation: c.Inherited}
}

// keeps reports whether a fork keeps something that is dead in this cluster's eyes. Later backups are its own, and
// would fill the bucket.
func (f Fork) keeps(name string) bool {
	if b, _, ok := tierformat.ParseBackup(name); ok {
		return b.Generation <= f.Generation
	}
	return name == f.Protest || !strings.HasPrefix(name, tierformat.ClaimsPrefix)
}

// endFork ends a fork in favour of this cluster. The protests then hold the sweep only as long as they are repeated.
func (t *Tier) endFork(ctx context.Context) error {
	return retry(func() error {
		state, c, listed, err := t.inspect(ctx)
		f := c.fork(listed)
		if err != nil || f.Generation == 0 {
			return err
		}

		c.Inherited, c.InheritedMs = 0, 0
		for ; f.Protest != ""; f = c.fork(listed) {
			c.Overruled = f.Generation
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
	ousted := own.lineage != "" && newest.lineage != "" && own.lineage != newest.lineage
	return Pedigree{c.fork(listed), ousted}, err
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
