package tier

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"time"

	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
	"sekali/meta"
)

// Reasons for ErrNotOwner. None advises a command that a test copy would regret.
var (
	// ErrCopy means that the claim was made from other directories.
	ErrCopy = errors.New("belongs to the original of this data directory. This one is a copy, and neither uploads, " +
		"sweeps nor backs up before a tier claim. Never claim for a test, only if the original is gone for good")
	// ErrTwin means that another directory with the same history has renewed the claim.
	ErrTwin = errors.New("has a newer claim than this metadata knows: this data directory is an old snapshot, or a " +
		"snapshot of it was started. If both run, stop the snapshot. To see what a claim would delete; run: sekali " +
		"tier claim")
	// ErrDisowned means that the metadata has given the claim up.
	ErrDisowned = errors.New("was not claimed since a restore, detach or repair. A drill needs no claim. To see what " +
		"one would delete; run: sekali tier claim")
)

// ErrAsking means that it is too early to tell whether the directory is a copy. Check is to be repeated.
var ErrAsking = errors.New("the data directory is new here, or on another host or device, and waits to learn " +
	"whether it is a copy")

// Home is where a node's data directory is.
type Home struct {
	vfs.Place
	WatchMs int64  `json:"watch_ms"`        // the node calls Check at least so often
	Knock   string `json:"knock,omitempty"` // the object by which it has asked for a living owner
}

// patience is the time in which a node that runs there responds to a knock.
func (h Home) patience() time.Duration {
	return 2*time.Duration(h.WatchMs)*time.Millisecond + time.Second
}

// Guests returns the revision of the claim, and whether a node waits for a Check by one of the others.
func Guests(state *meta.State) (meta.Rev, bool) {
	item, _ := state.Get(ClaimKey)
	return item.Rev, len(readClaim(state).Guests) > 0
}

// enter succeeds if the metadata is not a copy (B13), and then vouches for the guests: they share that metadata, so
// it does not matter where their directories came from. A claim without homes is adopted, since it is new or 0.3.0's.
func (t *Tier) enter(ctx context.Context) error {
	if t.c.Home.Inode == 0 {
		return nil
	}

	return retry(func() error {
		state, _, err := t.c.Meta.Snapshot(ctx)
		if err != nil {
			return err
		}
		c := readClaim(state)
		if c.Confirmed == "" {
			t.entered.Store(true)
			return nil
		}

		me, known := c.homeOf(t.c.Home.Place)
		if len(c.Homes) == 0 {
			c.inherit(t.c.Now())
		} else if (!known || me.Mount != t.c.Home.Mount) && !t.entered.Load() {
			if err := t.ask(ctx, state, c, known); err != nil {
				return err
			}
		}
		t.entered.Store(true)

		// The guests become homes, and this node's own entry is brought up to date.
		homes := map[int32]Home{}
		maps.Copy(homes, c.Homes)
		maps.Copy(homes, c.Guests)
		me = t.c.Home
		me.Knock = homes[t.c.Node].Knock
		homes[t.c.Node] = me
		if len(c.Guests) == 0 && maps.Equal(homes, c.Homes) {
			return nil
		}

		c.Homes, c.Guests = homes, nil
		return t.swap(ctx, state, c.op())
	})
}

// homeOf prefers a home on the same mount. It ignores the node's id, which is only a setting.
func (c claim) homeOf(p vfs.Place) (found Home, ok bool) {
	for _, h := range c.Homes {
		if h.SameFile(p) && (!ok || h.Mount == p.Mount) {
			found, ok = h, true
		}
	}
	return found, ok
}

// ask makes the node a guest, for whom another may vouch. Failing that, a new directory is a copy. A known one on a new
// mount has moved with its volume or is a snapshot, so it knocks: a living owner would answer by renewing the claim.
func (t *Tier) ask(ctx context.Context, state *meta.State, c claim, known bool) error {
	if known {
		if _, _, err := t.verify(ctx); err != nil {
			return err
		}
	}

	// Enter this directory as a guest, unless the claim has it already.
	guest := c.Guests[t.c.Node]
	if guest.Place != t.c.Home.Place {
		// The claim remembers one knock for each node, and the sweep would take a forgotten one for a twin's.
		earlier := cmp.Or(guest.Knock, c.Homes[t.c.Node].Knock)
		guest = t.c.Home
		guest.Knock = earlier
		if known {
			if earlier != "" {
				_ = t.c.Bucket.Delete(ctx, earlier) // a failure only delays the sweep, and must not stop uploads
			}
			guest.Knock = t.nameOf(knocksPrefix, c.newest(), c.Taken)
		}

		if c.Guests == nil {
			c.Guests = map[int32]Home{}
		}
		c.Guests[t.c.Node] = guest
		if err := t.swap(ctx, state, c.op()); err != nil {
			return err
		}
	}

	// The wait begins once in each start, after the knock is in the bucket.
	if t.asked.Load() == nil {
		if known {
			if err := t.putClaim(ctx, guest.Knock); err != nil {
				return err
			}
		}
		t.asked.CompareAndSwap(nil, new(t.c.Mono()))
	}

	// Wait as long as the slowest home may need. If each home's node asks from another directory, none is left to vouch.
	var patience time.Duration
	allCopied := true
	for id, h := range c.Homes {
		patience = max(patience, h.patience())
		g, waits := c.Guests[id]
		allCopied = allCopied && waits && !g.SameFile(h.Place)
	}

	switch waited := t.c.Mono() - *t.asked.Load(); {
	case !known && (allCopied || waited >= 2*patience): // the others may have to knock first
		return t.readOnly(ErrCopy)
	case !known || waited < patience:
		return ErrAsking
	}
	_, _, err := t.verify(ctx) // the first listing may have begun before the wait was over
	return err
}

// Protest keeps the sweep of a twin that holds the claim from deleting records until a claim by command (Fork), and
// after that from deleting anything for one more delete delay.
func (t *Tier) Protest(ctx context.Context) error {
	if err := t.enter(ctx); err != nil && !errors.Is(err, ErrTwin) {
		return err
	}

	// The protest names the very claim that was found outdated. A takeover may replace it at any time, and a protest
	// that named the new one would be against this cluster itself.
	_, c, err := t.verify(ctx)
	if !errors.Is(err, ErrTwin) {
		return err
	}
	return t.putClaim(ctx, t.nameOf(protestsPrefix, generationOf(c.Confirmed), c.Taken))
}

// OwnerRuns knocks, and reports whether the bucket's owner has responded in time. pause waits a little.
func (t *Tier) OwnerRuns(ctx context.Context, pause func() error) (bool, error) {
	state, _, err := t.c.Meta.Snapshot(ctx)
	if err != nil {
		return false, err
	}

	listed, err := t.c.Bucket.List(ctx, tierformat.ClaimsPrefix)
	if err == nil && newestClaim(listed).generation == 0 { // a listing beside a renewal can miss both claims
		listed, err = t.c.Bucket.List(ctx, tierformat.ClaimsPrefix)
	}

	owner := newestClaim(listed)
	if err != nil || t.c.Home.Inode == 0 || owner.lineage == "" { // 0.3.0 does not respond; see Standing.Unproven
		return false, err
	}

	knock := owner.name(knocksPrefix, t.c.Random())
	defer t.withdraw(ctx, knock)
	if err := t.putClaim(ctx, knock); err != nil {
		return false, err
	}

	patience := t.c.Home.patience()
	for _, h := range readClaim(state).Homes {
		patience = max(patience, h.patience())
	}

	for began, over := t.c.Mono(), false; !over; {
		if err := pause(); err != nil {
			return false, err
		}
		over = t.c.Mono()-began >= patience // before the listing, so that the last one begins after the wait
		listed, err := t.c.Bucket.List(ctx, tierformat.ClaimsPrefix)
		if err != nil || newestClaim(listed).generation > owner.generation {
			return err == nil, err
		}
	}
	return false, nil
}

// withdrawMax bounds the time by which a bucket that hangs delays a node that stops during a claim.
const withdrawMax = 5 * time.Second

// withdraw deletes a knock, also after ctx has ended. One that stays holds the owner's sweep for a delete delay.
func (t *Tier) withdraw(ctx context.Context, knock string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawMax)
	defer cancel()

	_ = t.c.Bucket.Delete(ctx, knock) // a held sweep loses nothing
}
