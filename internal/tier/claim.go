package tier

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"sekali/internal/blob"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

// ClaimKey is the metadata key of the cluster's claim on its bucket.
const ClaimKey = "tierclaim"

// seqsPerGeneration puts the sequence numbers after a takeover above all that a former owner can reach.
const seqsPerGeneration = 100_000_000

// ErrNotOwner means that the bucket was reached and may only be read. It comes wrapped, with the reason.
var ErrNotOwner = errors.New("the bucket is read-only")

// claim is the value of ClaimKey. Of two copies of it, the one that renews first makes the other read-only (B8).
type claim struct {
	Confirmed string   `json:"confirmed,omitempty"` // the name of an object
	Pending   []string `json:"pending,omitempty"`   // later ones that may have been put, oldest first
	Taken     int64    `json:"taken,omitempty"`     // the generation of the last takeover
	Void      int64    `json:"void,omitempty"`      // a restore has given up unpublished uploads below this number
	Disowned  bool     `json:"disowned,omitempty"`
	Restored  bool     `json:"restored,omitempty"`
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
func (c claim) floor() int64 { return c.Taken * seqsPerGeneration }

// newest is the highest generation that the cluster has used.
func (c claim) newest() int64 {
	if n := len(c.Pending); n > 0 {
		return generationOf(c.Pending[n-1])
	}
	return generationOf(c.Confirmed)
}

// generationOf is 0 for a name that is no claim's.
func generationOf(name string) int64 {
	number, _, _ := strings.Cut(strings.TrimPrefix(name, tierformat.ClaimsPrefix), "-")
	if n, err := strconv.ParseUint(number, 10, 35); err == nil {
		return int64(n)
	}
	return 0
}

func (t *Tier) claimName(generation int64) string {
	return fmt.Sprintf("%s%010d-%016x", tierformat.ClaimsPrefix, generation, t.c.Random())
}

// Disown returns the change after which only TakeOver allows writes. restored says that the metadata went back on
// purpose, so that later uploads are to be deleted. Otherwise they may be the only copy of their records.
func Disown(restored bool) meta.Op { return claim{Disowned: true, Restored: restored}.op() }

// Claimed reports whether the metadata has a claim, which another cluster may have outdated, or has given it up.
func Claimed(state *meta.State) (claimed, disowned bool) {
	c := readClaim(state)
	return c.Confirmed != "", c.Disowned
}

// Check returns the generation of the claim if this node may write to the bucket now (B9). The first success of a start
// renews the claim, or makes the very first.
func (t *Tier) Check(ctx context.Context) (generation int64, err error) {
	if !t.renewed.Load() {
		if err := t.renew(ctx, 0); err != nil {
			return 0, err
		}
	}
	_, c, err := t.verify(ctx)
	return generationOf(c.Confirmed), err
}

// verify compares the claims in the bucket with the current one. Other nodes may renew that at any time, so the
// metadata is read on both sides of the listing: all listed claims of this cluster are known after it.
func (t *Tier) verify(ctx context.Context) (state *meta.State, c claim, err error) {
	if state, _, err = t.c.Meta.Snapshot(ctx); err != nil {
		return nil, c, err
	}
	err = retry(func() error {
		before := readClaim(state).Confirmed
		listed, err := t.c.Bucket.List(ctx, tierformat.ClaimsPrefix)
		if err != nil {
			return err
		}
		var unfit error
		if before == "" && !readClaim(state).Disowned {
			unfit = t.judgeFirst(ctx, state)
		}
		if state, _, err = t.c.Meta.Snapshot(ctx); err != nil {
			return err
		}
		c = readClaim(state)
		if err = cmp.Or(t.judge(listed, before, c), unfit); err != nil && c.Confirmed != before {
			return errChanged
		}
		return err
	})
	return state, c, err
}

func (t *Tier) judge(listed []blob.Object, before string, c claim) error {
	if c.Disowned {
		return t.notOwner("was not claimed since a restore, detach or repair: run 'sekali tier claim'")
	}
	found := c.Confirmed == ""
	for _, o := range listed {
		if o.Name == c.Confirmed || o.Name == before {
			found = true
		} else if generationOf(o.Name) >= max(generationOf(c.Confirmed), 1) && !slices.Contains(c.Pending, o.Name) {
			return t.notOwner("is claimed by another cluster, or by a copy of this one (" + o.Name + ")")
		}
	}
	if !found {
		return t.notOwner("lacks this cluster's claim: check sekali.tier.url, and that all nodes reach the same place")
	}
	return nil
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
	for _, prefix := range []string{tierformat.SegmentsPrefix, tierformat.BackupsPrefix} {
		listed, err := t.c.Bucket.List(ctx, prefix)
		if err != nil {
			return err
		}
		if len(listed) > 0 {
			return t.notOwner("already holds " + listed[0].Name + ": give each cluster a prefix of its own")
		}
	}
	return nil
}

func (t *Tier) notOwner(why string) error {
	return fmt.Errorf("%w: %s %s", ErrNotOwner, t.c.Bucket, why)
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
	recent := false
	err := retry(func() error {
		state, c, err := t.verify(ctx)
		recent = t.renewed.Load() && generationOf(c.Confirmed) > above
		if err != nil || recent || slices.Contains(c.Pending, t.pending) && generationOf(t.pending) > above {
			return err
		}
		t.pending = t.claimName(c.newest() + 1)
		c.Pending = append(c.Pending, t.pending)
		return t.swap(ctx, state, c.op())
	})
	if err != nil || recent {
		return err
	}
	if err := t.putClaim(ctx, t.pending); err != nil {
		return err
	}
	var outdated string
	err = retry(func() error {
		state, c, err := t.verify(ctx)
		if err == nil && c.Confirmed == t.pending { // a swap with an unknown outcome has arrived
			outdated = ""
			return nil
		}
		i := slices.Index(c.Pending, t.pending)
		if outdated = t.pending; err != nil || i < 0 { // a later one may have been confirmed
			return err
		}
		outdated, c.Confirmed, c.Pending = c.Confirmed, t.pending, c.Pending[i+1:]
		return t.swap(ctx, state, c.op())
	})
	if err != nil {
		return err
	}
	if t.renewed.Store(true); outdated != "" {
		_ = t.c.Bucket.Delete(ctx, outdated) // it only keeps the listing short, and the sweep tries again
	}
	return nil
}

func (t *Tier) putClaim(ctx context.Context, name string) error {
	return blob.PutBytes(ctx, t.c.Bucket, name, []byte(t.claimText()))
}

func (t *Tier) claimText() string {
	return "A sekali cluster owns this prefix. Do not delete this.\ncluster.id=" + t.c.ClusterID + "\n"
}
