package tier

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"sekali/internal/blob"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

// snapshot returns a site with the same bucket and a copy of the metadata.
func (s site) snapshot() site {
	state := s.state()
	s.c.Meta = newCluster(s.T, s.c.Bucket).Meta
	state.Range("", func(item meta.Item) bool {
		s.set(item.Key, item.Value)
		return true
	})
	return s
}

func (s site) set(key string, value []byte) {
	_, err := s.c.Meta.Txn(s.Context(), nil, []meta.Op{{Key: key, Value: value}})
	succeeds(s.T, err)
}

// deleteTopic leaves an object that is dead in this site's metadata alone.
func (s site) deleteTopic() (name string) {
	name = tierformat.Object{}.Log(tierformat.ID{})
	succeeds(s.T, blob.PutBytes(s.Context(), s.c.Bucket, name, []byte("x")))
	s.set(tierformat.ID{}.Key(), tierformat.Key{}.Encode())
	return name
}

// sweepsAway reports whether a week of sweeps deletes an object. If not, they must say why.
func (s site) sweepsAway(n *Tier, name string) bool {
	s.Helper()
	var last Swept
	for range 7 {
		var err error
		last, err = n.Sweep(s.Context(), time.Hour)
		succeeds(s.T, err)
		s.clk.Advance(25 * time.Hour)
	}
	kept := strings.Contains(s.objects(), name)
	if kept != (last.Held != "") {
		s.Errorf("the sweep gives %+v, and leaves %s", last, s.objects())
	}
	return !kept
}

func TestOneProtestOfTheOriginalHoldsUntilAClaim(t *testing.T) {
	for _, reboots := range []int{1, 3, 100} {
		s := newSite(t)
		s.settle(nil, s.start(1, 1, "a"))
		twin := s.snapshot()
		var n *Tier
		for i := range reboots {
			n = twin.start(1, 1, strings.Repeat("b", i+1))
			twin.settle(nil, n)
		}
		name := twin.deleteTopic()
		succeeds(t, s.start(1, 1, "a").Protest(t.Context()))
		if twin.sweepsAway(n, name) {
			t.Fatalf("after %d reboots the snapshot deletes its original's records", reboots)
		}
		if succeeds(t, n.TakeOver(t.Context())); !twin.sweepsAway(n, name) {
			t.Error("the claim does not end the hold")
		}
	}
}

// The clone has the place and the state of the running process, so it goes on as that would.
func TestACloneOfTheMemoryDeletesNothingOfItsOriginal(t *testing.T) {
	for _, mount := range []string{"a", "after a reboot"} {
		s := newSite(t)
		clone := s.start(1, 1, "a")
		s.settle(nil, clone)
		original := s.snapshot()
		succeeds(t, clone.Outdate(t.Context()))
		succeeds(t, original.start(1, 1, mount).Protest(t.Context()))
		if s.sweepsAway(clone, s.deleteTopic()) {
			t.Errorf("the clone deletes the records of its original on the mount %q", mount)
		}
	}
}

func TestAClaimOverrulesOnlyTheProtestsThatItHasSeen(t *testing.T) {
	s := newSite(t)
	n := s.start(1, 1, "a")
	s.settle(nil, n)
	var twins []*Tier
	for range 3 {
		twins = append(twins, s.snapshot().start(1, 1, "b"))
		succeeds(t, n.Outdate(t.Context()))
	}
	ctx := t.Context()
	succeeds(t, errors.Join(twins[0].Protest(ctx), twins[1].Protest(ctx), n.TakeOver(ctx), twins[1].Protest(ctx)))
	if !s.sweepsAway(n, s.deleteTopic()) {
		t.Error("a protest that was overruled needs another claim")
	}
	if succeeds(t, twins[2].Protest(ctx)); s.sweepsAway(n, s.deleteTopic()) {
		t.Error("a later twin loses its records")
	}
}

// interrupted is metadata that lets something else happen before one of its reads.
type interrupted struct {
	meta.MetadataStore
	readsLeft int
	by        func()
}

func (m *interrupted) Snapshot(ctx context.Context) (*meta.State, meta.Rev, error) {
	if m.readsLeft == 0 {
		m.by()
	}
	m.readsLeft--
	return m.MetadataStore.Snapshot(ctx)
}

func TestAProtestBesideATakeoverIsNotAgainstTheNewClaim(t *testing.T) {
	for read := 0; ; read++ {
		s := newSite(t)
		s.settle(nil, s.start(1, 1, "a"))
		twin := s.snapshot()
		twin.settle(nil, twin.start(1, 1, "b"))

		owner := s.start(1, 1, "a")
		m := &interrupted{s.c.Meta, read, func() { succeeds(t, owner.TakeOver(t.Context())) }}
		protester := s
		protester.c.Meta = m
		succeeds(t, protester.start(1, 1, "a").Protest(t.Context()))
		if m.readsLeft >= 0 { // the takeover has been tried before each read
			return
		}

		pedigree, err := PedigreeOf(t.Context(), s.c.Bucket, s.state())
		if err != nil || pedigree != (Pedigree{}) {
			t.Errorf("after a takeover before read %d, a restore finds %+v, %v", read, pedigree, err)
		}
		if !s.sweepsAway(owner, s.deleteTopic()) {
			t.Errorf("after a takeover before read %d, the sweep needs another claim", read)
		}
	}
}

func TestAProtestStopsASweepThatIsUnderWay(t *testing.T) {
	s := newSite(t)
	s.settle(nil, s.start(1, 1, "a"))
	twin := s.snapshot()
	n := twin.start(1, 1, "b")
	twin.settle(nil, n)

	name := twin.deleteTopic()
	_, err := n.Sweep(t.Context(), time.Hour)
	succeeds(t, err)
	s.clk.Advance(2 * time.Hour)

	n.c.Confirm = s.start(1, 1, "a").Protest // the sweep calls it between its census and its deletions
	swept, err := n.Sweep(t.Context(), time.Hour)
	if err != nil || !swept.Forked || swept.Held == "" || swept.Waiting == 0 || !strings.Contains(s.objects(), name) {
		t.Errorf("the sweep gives %+v, %v, and leaves %s", swept, err, s.objects())
	}
}

// overtaken is a bucket whose first listing is empty, as if a renewal had replaced the claim under it.
type overtaken struct {
	blob.Store
	listed bool
}

func (b *overtaken) List(ctx context.Context, prefix string) ([]blob.Object, error) {
	if !b.listed {
		b.listed = true
		return nil, nil
	}
	return b.Store.List(ctx, prefix)
}

func TestARenewalDoesNotHideThatTheOwnerRuns(t *testing.T) {
	s := newSite(t)
	owner := s.start(1, 1, "a")
	s.settle(nil, owner)

	copied := s.snapshot()
	copied.c.Bucket = &overtaken{Store: s.c.Bucket}
	runs, err := copied.start(1, 2, "a").OwnerRuns(t.Context(), func() error {
		_, err := owner.Check(t.Context())
		return err
	})
	if !runs || err != nil {
		t.Errorf("the knock gives %t, %v", runs, err)
	}
}

func TestARestoreWaitsAsLongAsItsOriginalMayNeed(t *testing.T) {
	const ownersWatch = 30 * time.Second

	s := newSite(t)
	owner := s.start(1, 1, "a")
	owner.c.Home.WatchMs = ownersWatch.Milliseconds()
	s.settle(nil, owner)

	drill := s.snapshot()
	drill.set(ClaimKey, Disown(drill.state(), true).Value)

	began := s.clk.Mono()
	runs, err := drill.start(1, 2, "a").OwnerRuns(t.Context(), func() (err error) {
		s.clk.Advance(time.Second)
		if s.clk.Mono()-began == ownersWatch {
			_, err = owner.Check(t.Context())
		}
		return err
	})
	if !runs || err != nil {
		t.Errorf("the knock gives %t, %v", runs, err)
	}
}

// readOnlyKey is a bucket that denies puts.
type readOnlyKey struct {
	blob.Store
	denies bool
}

func (b *readOnlyKey) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	if b.denies {
		return errors.New("access denied")
	}
	return b.Store.Put(ctx, name, body, size)
}

func (s site) claim() claim { return readClaim(s.state()) }

func TestFailingRenewalsDoNotPileUp(t *testing.T) {
	s := newSite(t)
	bucket := &readOnlyKey{Store: s.c.Bucket}
	s.c.Bucket = bucket
	n := s.start(1, 1, "a")
	s.settle(nil, n)
	bucket.denies = true
	for range 5 {
		if err := n.Outdate(t.Context()); err == nil || len(s.claim().Pending) != 1 {
			t.Fatalf("a renewal ends with %v, and leaves %v", err, s.claim().Pending)
		}
	}
	twin := s.snapshot()
	bucket.denies = false
	succeeds(t, n.Outdate(t.Context()))
	twin.settle(ErrTwin, twin.start(1, 1, "b"))
}

func TestARefusedClaimDoesNotHoldTheOwnersSweep(t *testing.T) {
	s := newSite(t)
	owner := s.start(1, 1, "a")
	s.settle(nil, owner)
	runs, err := s.snapshot().start(1, 2, "a").OwnerRuns(t.Context(), func() error {
		_, err := owner.Check(t.Context())
		return err
	})
	if !runs || err != nil || strings.Contains(s.objects(), knocksPrefix) {
		t.Errorf("the knock gives %t, %v, and leaves %s", runs, err, s.objects())
	}
}

func TestAnInterruptedClaimLeavesNoKnock(t *testing.T) {
	s := newSite(t)
	s.settle(nil, s.start(1, 1, "a"))

	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	_, err := s.snapshot().start(1, 2, "a").OwnerRuns(ctx, func() error {
		interrupt()
		return ctx.Err()
	})
	if !errors.Is(err, context.Canceled) || strings.Contains(s.objects(), knocksPrefix) {
		t.Errorf("the knock ends with %v, and leaves %s", err, s.objects())
	}
}

// released gives the site the claim of release 0.3.0.
func (s site) released() {
	const name = "claims/0000000007-0123456789abcdef"
	s.set(ClaimKey, []byte(`{"confirmed":"`+name+`"}`))
	succeeds(s.T, blob.PutBytes(s.Context(), s.c.Bucket, name, []byte("x")))
}

func (s site) state() *meta.State {
	state, _, err := s.c.Meta.Snapshot(s.Context())
	succeeds(s.T, err)
	return state
}

func TestTheClaimIsOverdueADayAfterTheUpgradeOfAllNodes(t *testing.T) {
	s := newSite(t)
	s.released()
	nodes := s.trio(0, "a")
	for i := range nodes {
		s.settle(nil, nodes[:i+1]...)
		overdue := func(after time.Duration) bool {
			return Overdue(s.state(), []int32{1, 2, 3}, s.clk.Wall()+after.Milliseconds())
		}
		if overdue(23*time.Hour) || overdue(24*time.Hour) != (i == 2) {
			t.Errorf("wrong with %d upgraded nodes", i+1)
		}
	}
}

func TestNoDetourEndsTheDoubtAboutRelease030(t *testing.T) {
	for _, ranSince := range []bool{false, true} {
		s := newSite(t)
		if s.released(); ranSince {
			s.settle(nil, s.start(1, 1, "a"))
		}
		s.set(ClaimKey, Disown(s.state(), false).Value)
		if got, err := s.start(1, 2, "a").Standing(t.Context()); err != nil || !got.Unproven {
			t.Errorf("a detached directory gets %+v, %v", got, err)
		}
		s.set(ClaimKey, Disown(s.state(), true).Value)
		n := s.start(1, 3, "a")
		if succeeds(t, n.TakeOver(t.Context())); s.sweepsAway(n, s.deleteTopic()) {
			t.Errorf("the sweep deletes records after a restore; the backup is from after the upgrade: %t", ranSince)
		}
	}
}

// In a rolling upgrade 0.3.0 may rewrite the claim between the check and the renewal of an upload.
func TestARenewalNotesTheClaimOfRelease030(t *testing.T) {
	s := newSite(t)
	n := s.start(1, 1, "a")
	s.settle(nil, n)
	s.released()
	succeeds(t, n.renew(t.Context(), 7))
	if s.sweepsAway(n, s.deleteTopic()) {
		t.Error("the sweep deletes records before a claim")
	}
}

func TestACopyFromRelease030DeletesNoRecordsUntilAClaim(t *testing.T) {
	s := newSite(t)
	s.released()
	for _, name := range []string{"backups/7-1/sekali.backup", "backups/8-1/sekali.backup", "backups/8-2/sekali.backup",
		"backups/8-3/sekali.backup"} {
		succeeds(t, blob.PutBytes(t.Context(), s.c.Bucket, name, []byte("x")))
	}
	n, name := s.start(1, 2, "a"), s.deleteTopic()
	if s.sweepsAway(n, name) || !strings.Contains(s.objects(), "7-1/") || strings.Contains(s.objects(), "8-1/") {
		t.Fatalf("the bucket has %s", s.objects())
	}
	if succeeds(t, n.TakeOver(t.Context())); !s.sweepsAway(n, name) {
		t.Error("the claim does not end the hold")
	}
}
