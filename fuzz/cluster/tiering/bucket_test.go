package tiering

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sekali/fuzz/internal/workload"
	"sekali/internal/blob"
	"sekali/internal/localcluster"
	"sekali/internal/localcluster/locals3"
	"sekali/internal/tier/tierstatus"
	"sekali/internal/vfs"
)

// The simulator runs on the directory, so the real server must behave like it.
func TestServerBehavesLikeDirectory(t *testing.T) {
	tr := newTrial(t)
	neighbour, err := tr.s3.Open(tr.s3.Direct, prod+"2")
	tr.ok(err)
	tr.ok(blob.PutBytes(tr.ctx, neighbour, "a/foreign", nil))
	observe := func(s blob.Store) (seen []string) {
		note := func(what, result any, err error) {
			seen = append(seen, fmt.Sprintln(what, result, err == nil, errors.Is(err, blob.ErrNotFound),
				errors.Is(err, io.ErrUnexpectedEOF)))
		}
		objects := map[string]string{"a/b/ten": "0123456789", "a/empty": "", "a-b/ü+x y": "z", "gone/x": "x"}
		for i := 0; i < 1010 && !testing.Short(); i++ { // more than a page of a listing
			objects[fmt.Sprintf("many/%d/%d", i%11, i)] = "m"
		}
		for name, content := range objects {
			tr.ok(blob.PutBytes(tr.ctx, s, name, []byte(content)))
		}
		tr.ok(errors.Join(s.Delete(tr.ctx, "gone/x"), s.Delete(tr.ctx, "gone/x")))
		note("short body", nil, s.Put(tr.ctx, "a/short", strings.NewReader("ab"), 3))
		for _, name := range []string{"a/b/ten", "a/empty", "a-b/ü+x y", "gone/x", "../prod2/a/foreign"} {
			for _, r := range [][2]int64{{0, -1}, {0, 0}, {0, 1}, {3, 4}, {3, -1}, {8, 3}, {10, -1}, {10, 0}, {11, -1}} {
				b, err := s.Get(tr.ctx, name, r[0], r[1])
				note(fmt.Sprint(name, r), b, err)
			}
		}
		for _, prefix := range []string{"a", "a/", "a/b/t", "gone/", "never/there/", ""} {
			all, err := s.List(tr.ctx, prefix)
			note("list "+prefix, all, err)
		}
		return seen
	}
	want := observe(blob.NewDir(vfs.NewMem(), "/bucket"))
	for i, got := range observe(tr.bucket) {
		if got != want[i] {
			t.Errorf("\n got %.300s\nwant %.300s", got, want[i])
		}
	}
}

func (s site) wantAllLocal(now *tierstatus.Status) {
	s.Helper()
	if slices.ContainsFunc(now.Partitions, func(p tierstatus.Partition) bool { return p.LocalStart > 0 }) {
		s.Fatalf("local data was deleted: %+v", now.Partitions)
	}
}

func TestWrongKeyIsNamedAndReplacedWithoutRestart(t *testing.T) {
	tr, file := newTrial(t), filepath.Join(t.TempDir(), "keys")
	tr.ok(os.WriteFile(file, []byte(strings.TrimSpace(locals3.Credentials)+"x"), 0o600))
	s := tr.start(1, "sekali.tier.credentials.file="+file)
	h := s.write(history{}, "a", 4)
	s.wantAllLocal(s.awaitProblem("check AWS_SECRET_ACCESS_KEY"))
	s.ok(os.WriteFile(file, []byte(locals3.Credentials), 0o600))
	s.awaitMoved()
	s.reader("in").finish(h)
}

func TestWrongBucketIsNamed(t *testing.T) {
	s := newTrial(t).start(1, "sekali.tier.url=s3://mistyped/prod")
	h := s.write(history{}, "a", 4)
	s.wantAllLocal(s.awaitProblem("NoSuchBucket"))
	s.reader("in").finish(h)
	s.ok(errors.Join(s.Nodes[0].Kill(), s.StartAs(s.Nodes[0], localcluster.Sekali(*binary, s.settings()...))))
	s.awaitMoved()
	s.reader("in").finish(h)
}

func TestReaderWaitsForBadObject(t *testing.T) {
	for _, harm := range []string{"missing", "damaged"} {
		t.Run(harm, func(t *testing.T) {
			s := newTrial(t).start(1)
			h := s.write(history{}, "a", 5)
			s.awaitMoved()
			name := slices.DeleteFunc(s.objects("segments/"), func(o blob.Object) bool {
				return !strings.HasSuffix(o.Name, ".log")
			})[1].Name
			good, err := blob.GetAll(s.ctx, s.bucket, name)
			s.ok(errors.Join(err, s.bucket.Delete(s.ctx, name)))
			if bad := slices.Clone(good); harm == "damaged" {
				bad[7] ^= 1 // in the first offset, which the batch's own checksum does not cover
				s.ok(blob.PutBytes(s.ctx, s.bucket, name, bad))
			}
			r := s.reader("in")
			for len(r.got[1]) < len(h[1]) {
				r.readTo(r.got.size() + 1)
			}
			s.awaitStatus("a failed read that is logged", func(now *tierstatus.Status) bool {
				return readErrors(now) > 0 && strings.Contains(s.Nodes[0].Tail(), name)
			})
			s.ok(blob.PutBytes(s.ctx, s.bucket, name, good))
			r.finish(h)
		})
	}
}

func TestSecondClusterLeavesThePrefixAlone(t *testing.T) {
	owner := newTrial(t).start(1, quickSweep)
	h := owner.write(history{}, "owner", 4)
	owner.awaitMoved()
	second := owner.start(1, quickSweep)
	second.write(history{}, "second", 4)
	second.awaitProblem("only reads the bucket")
	h = owner.write(h, "more", 2)
	owner.awaitMoved()
	owner.reader("in").finish(h)

	// By the time that the owner has swept a deleted topic, the other's sweep would have run too.
	owner.ask("topic", "delete", "in")
	owner.awaitStatus("the sweep", func(*tierstatus.Status) bool { return len(owner.objects("segments/")) == 0 })
	now := second.awaitProblem("only reads the bucket")
	if second.wantAllLocal(now); now.Nodes[0].Traffic.Put.Total+now.Nodes[0].Traffic.Delete.Total > 0 {
		t.Fatalf("the second cluster changed the bucket: %+v", now.Nodes[0].Traffic)
	}
}

func TestOldOwnerStopsAfterClaim(t *testing.T) {
	old := newTrial(t).start(1, "sekali.tier.backup.interval.ms=1000")
	h := old.write(history{}, "a", 4)
	for range 2 { // the first backup may have begun before the last write
		before := old.awaitMoved().Backup.Name
		old.awaitStatus("a periodic backup", func(now *tierstatus.Status) bool { return now.Backup.Name != before })
	}
	old.ok(old.Nodes[0].Kill())
	s := old.restore(old.settings()...)
	s.ask("tier", "claim", "--execute")
	old.revive(old.Nodes[0])
	old.write(h, "old", 3)
	old.awaitProblem("only reads the bucket")
	h = s.write(h, "new", 3)
	s.awaitMoved()
	s.reader("in").finish(h)
}

func TestBackupToBucketWithoutTiering(t *testing.T) {
	s := newTrial(t).run(1, localcluster.Sekali(*binary, workload.Settings...))
	s.ok(s.CreateTopic(s.ctx, "in", partitions, nil))
	h := s.write(history{}, "a", 2)
	s.awaitProblem("tiering is off")
	s.sekali(append([]string{"backup", s.Nodes[0].Dir, prod}, s.s3.Flags()...)...)
	s.restore(workload.Settings...).reader("in").finish(h)
}
