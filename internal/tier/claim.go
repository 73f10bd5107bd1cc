package tier

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"sekali/internal/blob"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

// ClaimKey is the metadata key of the cluster's claim on its bucket.
const ClaimKey = "tierclaim"

// ErrNotOwner means that the bucket was reached and may only be read. It comes wrapped, with the reason.
var ErrNotOwner = errors.New("the bucket is read-only")

// prefixInUse advises a new cluster. It may be a node that has lost its disk and was started empty.
const prefixInUse = "give each cluster a prefix of its own. If this node replaces a lost one, stop it, and let " +
	"'sekali restore' make a new directory from the bucket"

// claim is the value of ClaimKey. Of two copies of it, the one that renews first makes the other read-only (B8).
type claim struct {
	Confirmed string   `json:"confirmed,omitempty"` // the name of an object
	Pending   []string `json:"pending,omitempty"`   // later ones that may have been put, oldest first
	Taken     int64    `json:"taken,omitempty"`     // the generation of the last takeover
	Void      int64    `json:"void,omitempty"`      // a restore has given up unpublished uploads below this number
	Disowned  bool     `json:"disowned,omitempty"`
	Restored  bool     `json:"restored,omitempty"`

	// By node: the directories that may use the claim, and those that ask to.
	Homes  map[int32]Home `json:"homes,omitempty"`
	Guests map[int32]Home `json:"guests,omitempty"`

	Inherited   int64 `json:"inherited,omitempty"`    // the generation of 0.3.0's last claim, until a claim by command
	InheritedMs int64 `json:"inherited_ms,omitempty"` // when it was found
	Overruled   int64 `json:"overruled,omitempty"`    // the generation of the last protest before a claim by command
}

// readClaim takes a value that it cannot read for a lost claim.
func readClaim(state *meta.State) (c claim) {
	if item, ok := state.Get(ClaimKey); ok && json.Unmarshal(item.Value, &c) != nil {
		return claim{Disowned: true}
	}
	return c
}

func (c claim) op() meta.Op {
	b, _ := json.Marshal(c) // numbers and strings cannot fail
	return meta.Op{Key: ClaimKey, Value: b}
}

// floor is the least sequence number of a new upload.
func (c claim) floor() int64 { return c.Taken * tierformat.SeqsPerEra }

// newest is the highest generation that the cluster has used.
func (c claim) newest() int64 {
	if n := len(c.Pending); n > 0 {
		return generationOf(c.Pending[n-1])
	}
	return generationOf(c.Confirmed)
}

// Disown returns the change after which only TakeOver allows writes. restored says that the metadata went back on
// purpose, so that later uploads are to be deleted. Otherwise they may be the only copy of their records.
func Disown(state *meta.State, restored bool) meta.Op {
	old := readClaim(state)
	return claim{
		Disowned:    true,
		Restored:    restored,
		Homes:       old.Homes, // OwnerRuns waits as long as these may need, whatever this node's settings are
		Inherited:   old.Inherited,
		InheritedMs: old.InheritedMs,
	}.op()
}

// Claimed reports whether the metadata has a claim, which another cluster may have outdated, or has given it up.
func Claimed(state *meta.State) (claimed, disowned bool) {
	c := readClaim(state)
	return c.Confirmed != "", c.Disowned
}

// Check returns the generation of the claim if this node may write to the bucket now (B9). The first success of a start
// renews the claim, or makes the very first. So does a knock, which tells the one who knocks that the owner lives.
func (t *Tier) Check(ctx context.Context) (generation int64, err error) {
	c, _, err := t.check(ctx)
	return generationOf(c.Confirmed), err
}

// check is Check with the claim and a listing of the claims.
func (t *Tier) check(ctx context.Context) (claim, []blob.Object, error) {
	if err := t.enter(ctx); err != nil {
		return claim{}, nil, err
	}
	if !t.renewed.Load() {
		if err := cmp.Or(t.renew(ctx, 0), t.enter(ctx)); err != nil { // a first claim has no home yet
			return claim{}, nil, err
		}
	}

	_, c, listed, err := t.inspect(ctx)
	for _, o := range listed {
		m := parseMark(o.Name)
		if err == nil && m.knocks() && m.generation >= generationOf(c.Confirmed) && m.lineage == t.lineage(c.Taken) {
			err = t.renew(ctx, m.generation)
			if err == nil {
				_, c, err = t.verify(ctx)
			}
		}
	}
	return c, listed, err
}

// Outdate renews the claim, so that a snapshot of the directory as it was until now cannot get it. A directory that
// contains its bucket has no need to.
func (t *Tier) Outdate(ctx context.Context) error {
	if t.c.Home.Inode == 0 {
		return nil
	}
	if err := t.enter(ctx); err != nil {
		return err
	}

	state, _, err := t.c.Meta.Snapshot(ctx)
	if err != nil {
		return err
	}

	// A renewal that has failed is finished first, or each attempt would add a name. It does not do, since a snapshot
	// may know its name.
	c := readClaim(state)
	if err := t.renew(ctx, generationOf(c.Confirmed)); err != nil {
		return err
	}
	return t.renew(ctx, c.newest())
}

// verify compares the claims in the bucket with the current one.
func (t *Tier) verify(ctx context.Context) (*meta.State, claim, error) {
	state, c, _, err := t.inspect(ctx)
	return state, c, err
}

// inspect is verify with its listing. Other nodes may renew the claim at any time, so the metadata is read on both
// sides of the listing: all listed claims of this cluster are known after it.
func (t *Tier) inspect(ctx context.Context) (state *meta.State, c claim, listed []blob.Object, err error) {
	state, _, err = t.c.Meta.Snapshot(ctx)
	if err != nil {
		return nil, c, nil, err
	}

	err = retry(func() (err error) {
		before := readClaim(state).Confirmed
		listed, err = t.c.Bucket.List(ctx, tierformat.ClaimsPrefix)
		if err != nil {
			return err
		}

		var unfit error
		if before == "" && !readClaim(state).Disowned {
			unfit = t.judgeFirst(ctx, state)
		}

		state, _, err = t.c.Meta.Snapshot(ctx)
		if err != nil {
			return err
		}
		c = readClaim(state)
		err = cmp.Or(t.judge(listed, before, c), unfit)
		if err != nil && c.Confirmed != before {
			return errChanged
		}
		return err
	})
	return state, c, listed, err
}

// judge fails unless the listed claims show this cluster as the owner: its confirmed claim is there, and no unknown one
// is as new. before is the claim that was confirmed when the listing began, and counts as well.
func (t *Tier) judge(listed []blob.Object, before string, c claim) error {
	if c.Disowned {
		return t.readOnly(ErrDisowned)
	}

	found := c.Confirmed == ""
	for _, o := range listed {
		if o.Name == c.Confirmed || o.Name == before {
			found = true
		} else if generationOf(o.Name) >= max(generationOf(c.Confirmed), 1) && !slices.Contains(c.Pending, o.Name) {
			return t.outdatedBy(o.Name, c)
		}
	}

	if !found {
		return t.notOwner("lacks this cluster's claim: check sekali.tier.url, and that all nodes reach the same place")
	}
	return nil
}

func (t *Tier) outdatedBy(name string, c claim) error {
	switch {
	case c.Confirmed == "":
		return t.notOwner("is claimed by another cluster (" + name + "): " + prefixInUse)
	case parseMark(name).lineage == t.lineage(c.Taken):
		return t.readOnly(ErrTwin)
	}
	return t.notOwner("is claimed by another cluster, or by a restore or copy of this one (" + name + "), or this data " +
		"directory is an old snapshot. To see what a claim would delete; run: sekali tier claim")
}

// judgeFirst allows a first claim only where neither the cluster nor the prefix has been used.
func (t *Tier) judgeFirst(ctx context.Context, state *meta.State) error {
	all, err := t.readCatalog(state)
	if err != nil {
		return err
	}
	if all.holds {
		return t.notOwner("has no claim, although records were uploaded: check sekali.tier.url")
	}

	for _, prefix := range []string{store.ManifestFile, tierformat.SegmentsPrefix, tierformat.BackupsPrefix} {
		listed, err := t.c.Bucket.List(ctx, prefix)
		if err != nil {
			return err
		}
		if len(listed) > 0 && prefix == store.ManifestFile {
			return t.notOwner("holds a backup that was taken by hand: move it, or give the tier a prefix of its own")
		}
		if len(listed) > 0 {
			return t.notOwner("already holds " + listed[0].Name + ": " + prefixInUse)
		}
	}
	return nil
}

func (t *Tier) notOwner(why string) error { return t.readOnly(errors.New(why)) }

func (t *Tier) readOnly(why error) error {
	return fmt.Errorf("%w: %s %w", ErrNotOwner, t.c.Bucket, why)
}

// renew verifies the claim, and goes on unless this start has made one and the generation is above the given one. It
// stores the next claim, puts it, and lists again. No two processes ever put the same name.
func (t *Tier) renew(ctx context.Context, above int64) error {
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}

	// The name is stored as pending before it is put, so that no node of this cluster takes it for another's claim.
	recent := false
	err := retry(func() error {
		state, c, err := t.verify(ctx)
		recent = t.renewed.Load() && generationOf(c.Confirmed) > above
		alreadyStored := slices.Contains(c.Pending, t.pending) && generationOf(t.pending) > above
		if err != nil || recent || alreadyStored {
			return err
		}

		t.pending = t.nameOf(tierformat.ClaimsPrefix, c.newest()+1, c.Taken)
		c.Pending = append(c.Pending, t.pending)
		return t.swap(ctx, state, c.op())
	})
	if err != nil || recent {
		return err
	}

	if err := t.putClaim(ctx, t.pending); err != nil {
		return err
	}

	// The claim is confirmed only if a listing after the put shows no rival. outdated is the object that it replaces.
	var outdated string
	var listed []blob.Object
	err = retry(func() error {
		state, c, claims, err := t.inspect(ctx)
		listed = claims
		if err == nil && c.Confirmed == t.pending { // a swap with an unknown outcome has arrived
			outdated = ""
			return nil
		}

		i := slices.Index(c.Pending, t.pending)
		outdated = t.pending
		if err != nil || i < 0 { // a later one may have been confirmed
			return err
		}

		if t.c.Home.Inode != 0 {
			c.inherit(t.c.Now()) // 0.3.0 may have written since enter, and its names go now
		}
		outdated = c.Confirmed
		c.Confirmed, c.Pending = t.pending, c.Pending[i+1:]
		return t.swap(ctx, state, c.op())
	})
	if err != nil {
		return err
	}

	t.renewed.Store(true)
	if outdated != "" && !longest(outdated, listed) {
		_ = t.c.Bucket.Delete(ctx, outdated) // it only keeps the listing short, and the sweep tries again
	}
	return nil
}

// longest reports whether a claim has a longer delete delay than all others. The sweep must then see it.
func longest(name string, claims []blob.Object) bool {
	return !slices.ContainsFunc(claims, func(o blob.Object) bool {
		return o.Name != name && generationOf(o.Name) > 0 && parseMark(o.Name).delay >= parseMark(name).delay
	})
}

func (t *Tier) putClaim(ctx context.Context, name string) error {
	return blob.PutBytes(ctx, t.c.Bucket, name, []byte(t.claimText()))
}

func (t *Tier) claimText() string {
	return "A sekali cluster owns this prefix. Do not delete this.\ncluster.id=" + t.c.ClusterID + "\n"
}
