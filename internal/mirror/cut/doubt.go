package cut

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// doubtPatience is how long a source without holds may give only rounds with a Doubt, before those count as cuts. Until
// then the last cut stays, which is proven. After that, its age would cost more than the doubt.
const doubtPatience = 5 * time.Second

// Doubt is what a round could not order: a commit in LeftOut may be older than one in Commits, or than a plain record
// in Plain. Everything else in the cut is older than every commit that it leaves out.
type Doubt struct {
	LeftOut, Commits []Transaction
	Plain            map[Partition][2]int64 // the first and the last offset
}

// String names all of it for an operator.
func (d *Doubt) String() string {
	var taken []string
	if len(d.Commits) > 0 {
		taken = append(taken, commitsOf(d.Commits))
	}
	for _, p := range slices.SortedFunc(maps.Keys(d.Plain), Partition.Compare) {
		taken = append(taken, fmt.Sprintf("the plain records in %s, offsets %d to %d", p, d.Plain[p][0], d.Plain[p][1]))
	}

	return fmt.Sprintf("the source was too busy to show the order of its last commits, so the cut leaves out %s, with "+
		"the records behind their markers, though these may depend on them: %s",
		commitsOf(d.LeftOut), strings.Join(taken, "; "))
}

func commitsOf(list []Transaction) string {
	names := make([]string, len(list))
	for i, t := range list {
		names[i] = fmt.Sprintf("%q in %v", t.ID, t.Partitions)
	}
	return "the commits of " + strings.Join(names, ", ")
}

// checkDoubt demands that nothing in the cut may be newer than a decision that it leaves out.
//
// Those between S2 and S3 are the only ones at stake. The order of the requests shows that they are newer than the
// decisions below S1 and the records below D, and a partition orders its own. It shows nothing about other partitions'
// decisions between S1 and S2, or about plain records between D and D2. Timestamps do not help: the brokers' clocks can
// be compared only through such requests, so never more exactly than these order the commits themselves.
//
// A hold leaves nothing between S1 and S2. A source without holds needs a round that happens to be quiet.
func (c *closure) checkDoubt() *Obstacle {
	rivals := func(t *txn, others []*txn) bool {
		return slices.ContainsFunc(others, func(other *txn) bool { return other.state != t.state })
	}

	d := &Doubt{Plain: c.latePlain}
	for _, t := range c.after {
		if c.beyond || rivals(t, c.before) {
			d.LeftOut = append(d.LeftOut, t.describe())
		}
	}
	if len(d.LeftOut) == 0 || c.f.omit == ruleMoment {
		return nil
	}

	// A source with holds is asked for one. Any other gets doubtPatience to give a quiet round.
	if c.r.Holdless && c.f.unorderedSince.IsZero() {
		c.f.unorderedSince = c.r.Time
	}
	if !c.r.Holdless || c.r.Time.Sub(c.f.unorderedSince) < c.f.doubtPatience {
		c.f.needsHold = true
		return c.after[0].obstacle(Unordered, c.after[0].state.Partition)
	}

	for _, t := range c.before {
		if rivals(t, c.after) {
			d.Commits = append(d.Commits, t.describe())
		}
	}
	c.doubt = d
	return nil
}

// describe returns a decision with its tracked partitions, which may include one of OffsetsTopic.
func (t *txn) describe() Transaction {
	out := Transaction{ID: t.id, ProducerID: t.pid, Epoch: t.epoch}
	for _, g := range t.legs {
		out.Partitions = append(out.Partitions, g.log.Partition)
	}
	return out
}
