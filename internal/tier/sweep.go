package tier

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"sekali/internal/blob"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

// deletesPerCheck is how many objects a sweep deletes before it verifies the claim again.
const deletesPerCheck = 100

// Swept counts what a sweep found.
type Swept struct {
	Deleted int
	Waiting int    // dead, but not for long enough
	Unknown int    // kept, since the metadata knows nothing of their partitions
	Missing int    // needed, and not in the bucket. The dead objects of their partitions stay, and so do old backups.
	Held    string // why else dead objects stay beyond the delay
	Forked  bool   // a protest keeps them until a claim by command
}

// Sweep notes what is dead, and deletes what a sweep noted at least the delay ago and is still dead (B7). Any error
// ends it. It does nothing in a cluster that has never used a bucket.
func (t *Tier) Sweep(ctx context.Context, delay time.Duration) (n Swept, err error) {
	state, _, err := t.c.Meta.Snapshot(ctx)
	if err != nil {
		return n, err
	}
	if claimed, disowned := Claimed(state); !claimed && !disowned {
		return n, nil
	}

	if err := t.enter(ctx); err != nil {
		return n, err
	}
	if err := t.renew(ctx, generationOf(readClaim(state).Confirmed)); err != nil {
		return n, err
	}

	c, err := t.takeCensus(ctx)
	if err != nil {
		return n, err
	}
	old, delay, held := c.judgeClaims(delay, t.lineage(c.claim.Taken))
	n.Missing = c.missingObjects()
	n.Held = cmp.Or(held, c.damageText())
	n.Forked = c.claim.fork(c.listed).Protest != ""

	ripe, spent, err := t.readNotes(ctx, c, delay.Milliseconds())
	if err != nil {
		return n, err
	}
	if err := t.c.Confirm(ctx); err != nil || t.c.Delay() > delay { // the delay was raised meanwhile
		return n, err
	}

	// A dead object goes if its note is old enough, and gets a note if it has none.
	var fresh, doomed []string
	for _, name := range c.dead {
		if due, noted := ripe[name]; due {
			doomed = append(doomed, name)
		} else if !noted {
			fresh = append(fresh, name)
		}
	}
	n.Waiting = len(c.dead) - len(doomed)
	n.Unknown = c.unknown

	for i, name := range slices.Concat(doomed, spent, old) {
		if i%deletesPerCheck == 0 {
			fork, err := t.forkSince(ctx, c)
			if err != nil {
				return n, err
			}
			if fork.Generation > 0 {
				n.Waiting = len(c.dead) - n.Deleted
				n.Held = fork.String()
				n.Forked = fork.Protest != ""
				return n, nil
			}
		}

		if err := t.remove(ctx, c.state, name); err != nil {
			return n, err
		}
		if i < len(doomed) {
			n.Deleted++
			t.c.Deleted(blob.Object{Name: name, Size: c.deadSizes[name]})
		}
	}

	if len(fresh) > 0 {
		at := tierformat.Stamp{Generation: generationOf(c.claim.Confirmed), TimeMs: t.c.Now()}
		err = blob.PutBytes(ctx, t.c.Bucket, tierformat.DeadPrefix+at.String(), []byte(strings.Join(fresh, "\n")+"\n"))
	}
	return n, err
}

// forkSince verifies the claim, and returns a fork that the census has not allowed for, or none. A census of a large
// bucket takes minutes, and a protest may arrive at any time.
func (t *Tier) forkSince(ctx context.Context, c *census) (Fork, error) {
	current, listed, err := t.check(ctx)
	fork := current.fork(listed)
	if err != nil || fork.Generation == c.claim.fork(c.listed).Generation {
		return Fork{}, err
	}
	return fork, nil
}

// readNotes returns for each noted name whether its delay has passed, and the lists that this sweep uses up. The lists
// of a former owner and those from the future do not count, so the delay begins again.
func (t *Tier) readNotes(ctx context.Context, c *census, delayMs int64) (map[string]bool, []string, error) {
	ripe := map[string]bool{}
	now := t.c.Now()
	var spent []string
	for _, o := range c.listed {
		name, below := strings.CutPrefix(o.Name, tierformat.DeadPrefix)
		if !below {
			continue
		}

		at, ok := tierformat.ParseStamp(name)
		void := at.Generation < c.claim.Taken || at.TimeMs-now > delayMs
		due := now-at.TimeMs >= delayMs
		due = due && (t.c.Passed == nil || t.c.Passed(at.TimeMs, delayMs))
		if ok && (void || due) {
			spent = append(spent, o.Name)
		}
		if !ok || void {
			continue
		}

		b, err := blob.GetAll(ctx, t.c.Bucket, o.Name)
		if err != nil {
			return nil, nil, err
		}
		for name := range strings.SplitSeq(string(b), "\n") {
			ripe[name] = ripe[name] || due
		}
	}
	return ripe, spent, nil
}

// remove deletes an object, or the key of a deleted topic.
func (t *Tier) remove(ctx context.Context, state *meta.State, name string) error {
	if strings.HasPrefix(name, tierformat.KeyPrefix) {
		return t.swap(ctx, state, meta.Op{Key: name})
	}
	return t.c.Bucket.Delete(ctx, name)
}
