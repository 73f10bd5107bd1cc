package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/vfs"
	"sekali/meta"
)

// editClaim changes the claim in the metadata of a stopped directory.
func (s *tieredSite) editClaim(dir string, edit func(claim map[string]any)) {
	s.Helper()
	m, closer, err := meta.Open(s.in(dir), vfs.OS(), nil)
	ok(s.T, err)
	state, _, err := m.Snapshot(s.Context())
	ok(s.T, err)
	item, _ := state.Get("tierclaim")
	var claim map[string]any
	decoder := json.NewDecoder(bytes.NewReader(item.Value))
	decoder.UseNumber() // a float would round a birth time
	ok(s.T, decoder.Decode(&claim))
	edit(claim)
	value, err := json.Marshal(claim)
	ok(s.T, err)
	_, err = m.Txn(s.Context(), nil, []meta.Op{{Key: "tierclaim", Value: value}})
	ok(s.T, errors.Join(err, closer.Close()))
}

// socketless hides the socket of a running node, which cannot be copied.
type socketless struct{ fs.FS }

func (f socketless) ReadDir(name string) ([]fs.DirEntry, error) {
	all, err := fs.ReadDir(f.FS, name)
	return slices.DeleteFunc(all, func(e fs.DirEntry) bool { return e.Type()&fs.ModeSocket != 0 }), err
}

// copyDir begins again if a running node has replaced a file meanwhile.
func (s *tieredSite) copyDir(from, to string) {
	s.Helper()
	until(s.T, func() error {
		return errors.Join(os.RemoveAll(s.in(to)), os.CopyFS(s.in(to), socketless{os.DirFS(s.in(from))}))
	})
}

// snapshot copies a directory as a snapshot of its volume would: the claim has its inode, on another mount.
func (s *tieredSite) snapshot(from, to string) {
	s.Helper()
	s.copyDir(from, to)
	place, err := vfs.Locate(vfs.OS(), s.in(to))
	ok(s.T, err)
	s.editClaim(to, func(claim map[string]any) {
		claim["homes"] = map[string]any{"1": map[string]any{"inode": place.Inode, "mount": "another", "watch_ms": 1}}
	})
}

// stopAll ends daemons that run at once. They share the test's process, and so the signal.
func (s *tieredSite) stopAll(running []*tools) {
	running[0].d.stop(s.T)
	for _, x := range running[1:] {
		<-x.d.code
	}
}

func TestASnapshotLearnsThatItsOriginalRanOn(t *testing.T) {
	for name, runOn := range map[string]func(*tieredSite, *tools){
		"a stop":   func(s *tieredSite, x *tools) { x.d.stop(s.T) },
		"a backup": func(s *tieredSite, _ *tools) { s.backUp("data") },
		"a record that is not uploaded": func(s *tieredSite, x *tools) {
			before := s.glob("bucket/claims/*")
			s.append(x, 1, "plain")
			until(s.T, func() error {
				if _, err := os.Stat(before[len(before)-1]); err == nil {
					return errors.New("the claim is not renewed")
				}
				return nil
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTieredSite(t)
			x := s.ledger()
			x.comesToShow(`"sweep"`, "tier", "status", "--json") // a sweep renews the claim too
			s.snapshot("data", "snapshot")
			runOn(s, x)
			s.copyDir("bucket", "left") // as if the original had died now
			s.url = "file://" + s.in("left")
			running := []*tools{s.serve("snapshot", -1)}
			if name != "a stop" {
				running = append(running, x)
			}
			s.awaitStatus(running[0], exitFailed, "old snapshot")
			s.stopAll(running)
		})
	}
}

// twins lets a snapshot get the claim while its original is stopped. It returns the original's backup.
func (s *tieredSite) twins() (snapshot *tools, backup string) {
	backup = s.backedUp()
	s.snapshot("data", "snapshot")
	snapshot = s.serve("snapshot", -1)
	s.backUp("snapshot")
	return snapshot, backup
}

// protest starts the original, and returns when the bucket shows it.
func (s *tieredSite) protest() *tools {
	x := s.serve("data", -1)
	until(s.T, func() error {
		if len(s.glob("bucket/claims/[a-z]*")) == 0 {
			return errors.New("no protest")
		}
		return nil
	})
	return x
}

// needsACommand fails unless the sweep's finding is open.
func (s *tieredSite) needsACommand(x *tools) {
	s.Helper()
	if code, out, _ := x.run("cluster", "status"); code != exitFailed || !strings.Contains(out, "tier_sweep") {
		s.Errorf("the status is %d: %s", code, out)
	}
}

func TestRestoreDoesNotChooseBetweenASnapshotAndItsOriginal(t *testing.T) {
	s := newTieredSite(t)
	x, own := s.twins()
	x.comesToShow(`"sweep"`, "tier", "status", "--json")
	x.must("topic", "delete", "old")
	other := s.backUp("snapshot")
	x.d.stop(t)
	s.offline(exitOK, "", "restore", s.url, s.in("moved")) // so far the volume has only moved
	s.protest().d.stop(t)
	refuses := func() {
		t.Helper()
		code, _, errs := command("", "restore", s.url, s.in("new"))
		if wantParts(t, errs, "--backup "+own, "--backup "+other); code != exitFailed {
			t.Fatalf("status %d", code)
		}
		s.advised(errs, own)
	}
	refuses()
	s.offline(exitOK, "test copy", "restore", s.url, s.in("chosen"), "--backup", other)

	x = s.serve("snapshot", -1)
	s.awaitStatus(x, exitOK, "either may be the original")
	s.needsACommand(x)
	x.refused(goes("old-0", 0, 5), "tier", "claim", "--execute")
	x.d.stop(t)

	x = s.serve("data", -1)
	x.must("tier", "claim", "--execute", "--accept-data-loss")
	x.comesToShow(`"sweep"`, "tier", "status", "--json")
	refuses()
	s.backUp("data")
	x.d.stop(t)
	s.offline(exitOK, "taken over", "restore", s.url, s.in("older"), "--backup", other)
	s.offline(exitOK, "", "restore", s.url, s.in("new"))
	x = s.serve("new", -1)
	x.must("topic", "describe", "old")
	x.d.stop(t)
}

func TestAnOriginalThatReturnsLateReportsWhatIsGone(t *testing.T) {
	s := newTieredSite(t)
	x, _ := s.twins()
	x.d.stop(t)
	ok(t, os.Remove(s.glob("bucket/segments/*/0/*.log")[0])) // as the snapshot's sweep would after a trim
	x = s.serve("data", -1)
	s.awaitStatus(x, exitFailed, "missing or damaged in the bucket, the first with offsets 0 to 0")
	ok(t, os.RemoveAll(s.in("bucket/segments")))
	x.refused("another copy of this cluster has claimed", "tier", "claim", "--execute")
	x.d.stop(t)
}

func TestACopyIsRefusedTheClaimWhileItsOriginalRuns(t *testing.T) {
	s := newTieredSite(t)
	original := s.ledger()
	original.comesToShow(`"sweep"`, "tier", "status", "--json")
	running := []*tools{original}
	until(t, func() error { // a copy from before the last renewal is refused for being old
		dir := fmt.Sprint("copy", len(running))
		s.copyDir("data", dir)
		x := s.serve(dir, -1)
		running = append(running, x)
		s.awaitStatus(x, exitFailed, "This one is a copy")
		if code, out, errs := x.run("tier", "claim", "--execute"); code != exitFailed {
			t.Fatalf("status %d: %s%s", code, out, errs)
		} else if !strings.Contains(errs, "owner still runs") {
			return errors.New(errs)
		}
		return nil
	})
	s.append(original, 2, "old")
	s.stopAll(running)
}

func TestAPlanTellsRecordsApartThatShareOffsetsAndEpochs(t *testing.T) {
	s := newTieredSite(t)
	x, _ := s.twins()
	s.append(x, 4, "old", "plain")
	s.backUp("snapshot")
	x.d.stop(t)
	lost := goes("old-0", 6, 9) + "  " + goes("plain-0", 6, 9)

	x = s.serve("data", -1)
	cl := x.client()
	for range 5 {
		ok(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "old"}, &kgo.Record{Topic: "plain"}).FirstErr())
	}
	x.d.stop(t)
	x = s.serve("data", -1) // the shared epoch is not the latest any more
	s.claimRefused(x, lost)
	x.must("tier", "claim", "--execute", "--accept-data-loss")
	s.append(x, 1, "old", "plain")
	s.backUp("data")
	x.d.stop(t)

	x = s.serve("snapshot", -1) // the bucket has its records too
	s.claimRefused(x, "old-0: offsets 6 to 11,", "plain-0: offsets 6 to 11,")
	x.d.stop(t)
}

func TestAClaimOfRelease030IsConfirmedByCommand(t *testing.T) {
	s := newTieredSite(t)
	released := s.backedUp()
	s.editClaim("data", func(claim map[string]any) {
		name, _ := claim["confirmed"].(string)
		short := strings.Join(strings.Split(name, "-")[:2], "-")
		ok(t, os.Rename(s.in("bucket/"+name), s.in("bucket/"+short)))
		clear(claim)
		claim["confirmed"] = short
	})
	ok(t, os.CopyFS(s.in("copy"), os.DirFS(s.in("data"))))
	x := s.serve("copy", -1)
	s.awaitStatus(x, exitOK, "run: sekali tier claim")
	x.must("cluster", "status")
	x.d.stop(t)
	s.editClaim("copy", func(claim map[string]any) { claim["inherited_ms"] = 1 })
	x = s.serve("copy", -1)
	s.awaitStatus(x, exitOK, "run: sekali tier claim")
	s.needsACommand(x)
	const risk = "If it is a copy, the original loses every record"
	wantParts(t, x.must("tier", "claim"), risk, "--accept-data-loss")
	x.refused(risk, "tier", "claim", "--execute")
	x.must("topic", "trim", "old", "--before", "2", "--execute")
	s.append(x, 2, "old")
	s.backUp("copy")
	s.offline(exitOK, "--backup "+released, "restore", s.url, s.in("doubted"))
	wantParts(t, x.must("tier", "claim"), goes("old-0", 0, 1))
	x.must("topic", "delete", "plain")
	x.refused(goes("plain-0", 0, 5), "tier", "claim", "--execute")
	x.must("tier", "claim", "--execute", "--accept-data-loss")
	until(t, func() error {
		if out := x.must("tier", "status"); strings.Contains(out, "sekali tier claim") {
			return errors.New(out)
		}
		return nil
	})
	x.must("cluster", "status")
	x.d.stop(t)
}
