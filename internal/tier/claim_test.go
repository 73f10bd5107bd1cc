package tier

import (
	"errors"
	"strings"
	"sync"
	"testing"

	"sekali/internal/blob"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
	"sekali/meta"
)

func succeeds(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newCluster returns the configuration of its nodes. It has no topics.
func newCluster(t *testing.T, bucket blob.Store) Config {
	t.Helper()
	fs := vfs.NewMem()
	succeeds(t, fs.MkdirAll("/data", 0o700))
	m, closer, err := meta.Open("/data", fs, nil)
	succeeds(t, err)
	t.Cleanup(func() { succeeds(t, closer.Close()) })
	return Config{Bucket: bucket, Meta: m, Now: func() int64 { return 1 },
		Topics: func(*meta.State) (map[[16]byte]bool, error) { return map[[16]byte]bool{}, nil }}
}

func TestNodesThatRenewTogetherKeepTheClaim(t *testing.T) {
	c := newCluster(t, blob.NewDir(vfs.NewMem(), "/bucket"))
	var nodes sync.WaitGroup
	for range 5 {
		nodes.Go(func() {
			for range 40 {
				if _, err := New(c).Check(t.Context()); err != nil && !errors.Is(err, errChanged) {
					t.Error(err)
				}
			}
		})
	}
	nodes.Wait()
	_, err := New(c).Sweep(t.Context(), 0)
	succeeds(t, err)
	if left, err := c.Bucket.List(t.Context(), ""); err != nil || len(left) != 1 {
		t.Errorf("the bucket has %v, %v", left, err)
	}
}

func TestTwoClustersNeverBothWinAPrefix(t *testing.T) {
	for range 50 {
		bucket := blob.NewDir(vfs.NewMem(), "/bucket")
		var errs [2]error
		var clusters sync.WaitGroup
		for i, c := range []Config{newCluster(t, bucket), newCluster(t, bucket)} {
			clusters.Go(func() { _, errs[i] = New(c).Check(t.Context()) })
		}
		if clusters.Wait(); !errors.Is(errors.Join(errs[:]...), ErrNotOwner) {
			t.Fatalf("the claims end with %v", errs)
		}
	}
}

func TestStrangersLeaveEachOthersObjects(t *testing.T) {
	bucket := blob.NewDir(vfs.NewMem(), "/bucket")
	owner := New(newCluster(t, bucket))
	succeeds(t, owner.TakeOver(t.Context()))
	names := []string{tierformat.Object{}.Log(tierformat.ID{}), "segments/a", "backups/mine/a", "dead/a", "claims/a"}
	for _, name := range names {
		succeeds(t, blob.PutBytes(t.Context(), bucket, name, []byte(name)))
	}
	err := New(newCluster(t, bucket)).TakeOver(t.Context())
	if err == nil || !strings.Contains(err.Error(), "topics of another cluster") {
		t.Errorf("a new cluster's takeover: %v", err)
	}
	for range 2 {
		if n, err := owner.Sweep(t.Context(), 0); err != nil || n != (Swept{Unknown: 1}) {
			t.Errorf("swept %+v, %v", n, err)
		}
	}
	for _, name := range names {
		_, err := blob.GetAll(t.Context(), bucket, name)
		succeeds(t, err)
	}
}

// The sweep of a restored cluster deletes all that it does not know, so a wrong URL must not pass for its own bucket.
func TestOnlyARestoreOfTheSameClusterTakesOver(t *testing.T) {
	for _, name := range []string{tierformat.Object{}.Log(tierformat.ID{}), "backups/1-1/sekali.backup"} {
		bucket := blob.NewDir(vfs.NewMem(), "/bucket")
		restored := func(id string) error {
			c := newCluster(t, bucket)
			c.ClusterID = id
			_, err := c.Meta.Txn(t.Context(), nil, []meta.Op{Disown(&meta.State{}, true)})
			succeeds(t, err)
			return New(c).TakeOver(t.Context())
		}
		succeeds(t, restored("production"))
		succeeds(t, blob.PutBytes(t.Context(), bucket, name, []byte(name)))
		if err := restored("staging"); err == nil || !strings.Contains(err.Error(), "another id") {
			t.Errorf("a takeover of %s by another cluster: %v", name, err)
		}
		succeeds(t, restored("production"))
	}
}
