package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/storage/store"
	"sekali/internal/tier/tierbackup"
)

// recordBytes is the size of each batch that append writes, which fills a segment.
const recordBytes = 670

// append writes records to topics, and waits for the uploads.
func (s *tieredSite) append(x *tools, n int, topics ...string) {
	s.Helper()
	cl := x.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableIdempotentWrite())
	defer cl.Close()
	for _, topic := range topics {
		for range n {
			ok(s.T, cl.ProduceSync(s.Context(), &kgo.Record{Topic: topic, Value: make([]byte, 600)}).FirstErr())
		}
	}
	s.uploaded(x)
}

// ledger serves six records in the tiered topic "old" and in the untiered "plain".
func (s *tieredSite) ledger() *tools {
	x := s.serve("data", -1)
	x.must("topic", "create", "old", "--set", "internal.segment.bytes=1024", "--set", "remote.storage.enable=true")
	x.must("topic", "create", "plain", "--set", "internal.segment.bytes=1024")
	s.append(x, 6, "old", "plain")
	x.d.stop(s.T) // only what lies below a recovery point is left out of backups
	return s.serve("data", -1)
}

// backedUp leaves the ledger stopped, and returns the name of its backup.
func (s *tieredSite) backedUp() string {
	x := s.ledger()
	name := s.backUp("data")
	x.d.stop(s.T)
	return name
}

// restored makes a directory of that backup, and returns its name.
func (s *tieredSite) restored(dir string) string {
	s.backedUp()
	s.offline(exitOK, "", "restore", s.url, s.in(dir))
	return dir
}

// loseManifests removes those of a partition of each topic.
func (s *tieredSite) loseManifests(partition string) {
	for _, name := range s.glob("bucket/segments/*/" + partition + "/*.manifest") {
		ok(s.T, os.Remove(name))
	}
}

// backUp returns the name of a new backup in the tier's bucket.
func (s *tieredSite) backUp(dir string) string {
	words := strings.Fields(s.offline(exitOK, "holds the backup", "backup", s.in(dir), "--to-tier"))
	return words[len(words)-1]
}

func goes(partition string, first, last int) string {
	return fmt.Sprintf("%s: offsets %d to %d, %d bytes\n", partition, first, last, (last-first+1)*recordBytes)
}

// claimRefused checks the plan and the refusal, and returns the plan.
func (s *tieredSite) claimRefused(x *tools, parts ...string) string {
	s.Helper()
	parts = append(parts, "refused", "--accept-data-loss")
	plan := x.must("tier", "claim")
	wantParts(s.T, plan, parts...)
	code, out, errs := x.run("tier", "claim", "--execute")
	if wantParts(s.T, errs, parts...); code != exitFailed || strings.Contains(errs, "another cluster") {
		s.Fatalf("status %d: %s%s", code, out, errs)
	}
	s.awaitStatus(x, exitFailed, "only reads")
	return plan
}

// advised runs the command at the end of a text.
func (s *tieredSite) advised(text, says string) {
	s.Helper()
	_, words, found := strings.Cut(text, "run: sekali ")
	if !found {
		s.Fatalf("no advice in %s", text)
	}
	s.offline(exitOK, says, strings.Fields(words)...)
}

func TestARolledBackNodeIsRefusedTheClaim(t *testing.T) {
	s := newTieredSite(t)
	s.ledger().d.stop(t)
	ok(t, os.CopyFS(s.in("snapshot"), os.DirFS(s.in("data"))))
	x := s.serve("data", -1)
	x.must("topic", "create", "later")
	s.append(x, 9, "old", "plain")
	s.append(x, 1, "later")
	name := s.backUp("data")
	x.d.stop(t)

	x = s.serve("snapshot", -1)
	cl := x.client() // these take offsets that the original has used, in the same leader epoch
	ok(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "old"}, &kgo.Record{Topic: "plain"}).FirstErr())
	lost := goes("later-0", 0, 0) + "  " + goes("old-0", 6, 14) + "  " + goes("plain-0", 6, 14)
	s.advised(s.claimRefused(x, "old snapshot", lost, "sekali restore"), name)
	wantParts(t, x.must("tier", "claim", "--execute", "--accept-data-loss"), lost, "claimed")
	wantParts(t, x.must("tier", "claim"), "no records that this cluster lacks")
	x.d.stop(t)
}

func TestRestoreAndClaimListWhatGoes(t *testing.T) {
	s := newTieredSite(t)
	x := s.ledger()
	older := s.backUp("data")
	s.append(x, 2, "old", "plain")
	newer := s.backUp("data")
	s.append(x, 5, "old")
	x.d.stop(t)

	lost := goes("old-0", 6, 11) + "  " + goes("plain-0", 6, 7)
	wantParts(t, s.offline(exitOK, newer+" is newer", "restore", s.url, s.in("older"), "--backup", older), lost)
	x = s.serve("older", -1)
	s.claimRefused(x, "older than the backup "+newer, lost)
	x.d.stop(t)

	lost = "delete them:\n  " + goes("old-0", 8, 11)
	s.offline(exitOK, lost, "restore", s.url, s.in("newer"))
	x = s.serve("newer", -1)
	ok(t, x.client().ProduceSync(t.Context(), &kgo.Record{Topic: "old"}).FirstErr())
	wantParts(t, x.must("tier", "claim"), lost+"Nothing was changed. With --execute this cluster owns")
	wantParts(t, x.must("tier", "claim", "--execute"), lost+"claimed")
	x.d.stop(t)
}

func TestADrillIsRefusedTheClaimWhileItsOriginalRuns(t *testing.T) {
	s := newTieredSite(t)
	original := s.ledger()
	s.backUp("data")
	s.append(original, 5, "old")

	advice := s.offline(exitOK, "A drill needs no claim", "restore", s.url, s.in("drill"))
	if strings.Contains(advice, "--execute") {
		t.Errorf("the restore advises a claim without its plan: %s", advice)
	}

	drill := s.serve("drill", -1)
	defer s.stopAll([]*tools{original, drill})
	wantParts(t, drill.must("tier", "claim"), "node    "+drill.d.addr+"\n")
	code, _, errs := drill.run("tier", "claim", "--execute")
	if wantParts(t, errs, "owner still runs", "--to-tier"); code != exitFailed {
		t.Fatalf("status %d", code)
	}

	// Only the owner can upload and back up. After the advised backup, the drill is too old to replace it.
	s.append(original, 2, "old")
	drill.refused("older than the backup "+s.backUp("data"), "tier", "claim", "--execute")
}

func TestANodeThatLostItsDiskIsSentToTheRestore(t *testing.T) {
	s := newTieredSite(t)
	s.backedUp()

	x := s.serve("empty", -1)
	s.awaitStatus(x, exitFailed, "sekali restore")
	x.refused("sekali restore", "tier", "claim", "--execute")
	x.d.stop(t)

	s.offline(exitFailed, "Restore into a new directory", "restore", s.url, s.in("empty"))
}

func TestAClaimIsUndoneFreelyUnlessItStoredRecords(t *testing.T) {
	for _, written := range []int{0, 3} {
		s := newTieredSite(t)
		original := s.ledger()
		s.backUp("data")
		s.append(original, 9, "old")
		original.d.stop(t)
		s.offline(exitOK, "", "restore", s.url, s.in("drill"))
		drill := s.serve("drill", -1)
		drill.must("tier", "claim", "--execute")
		s.append(drill, written, "old")
		s.backUp("drill")
		drill.d.stop(t)
		original = s.serve("data", -1)
		if written == 0 {
			original.must("tier", "claim", "--execute")
		} else {
			s.claimRefused(original, "has taken the bucket over", goes("old-0", 6, 8))
		}
		original.d.stop(t)
	}
}

func TestDeletionsAndTheClaimAfterThemSayWhatGoes(t *testing.T) {
	s := newTieredSite(t)
	x := s.serve(s.restored("drill"), -1)
	x.refused(strings.TrimSpace(goes("old-0", 0, 4)), "topic", "alter", "old", "--unset", "remote.storage.enable")
	_, _, errs := x.run("topic", "trim", "old", "--before", "3", "--execute")
	wantParts(t, errs, "old-0: offsets 0 to 2, about 2010 bytes")
	wantParts(t, x.must("tier", "claim"), goes("old-0", 0, 2))
	wantParts(t, x.must("topic", "delete", "old", "plain", "--dry-run"), "old-0: offsets 3 to 5, about ",
		"plain-0: offsets 0 to 5, about 4020 bytes")
	_, _, errs = x.run("topic", "delete", "old")
	wantParts(t, errs, "old-0: offsets 3 to 5, about ")
	s.claimRefused(x, goes("old-0", 0, 5))
	x.d.stop(t)
}

func TestAClaimOfAnotherBucketHidesNoLoss(t *testing.T) {
	s := newTieredSite(t)
	s.restored("drill")
	x := &tools{t, startDaemon(t, "--data", s.in("drill"), "--listen", "127.0.0.1:0", "--admin", "none",
		"--set=remote.log.storage.system.enable=true", "--set=remote.log.manager.task.interval.ms=20")}
	x.must("topic", "alter", "old", "--set", "remote.storage.enable=false", "--set", "remote.log.delete.on.disable=true")
	x.comesToShow("claimed", "tier", "claim", "--execute")
	x.must("topic", "alter", "old", "--set", "remote.storage.enable=true")
	s.append(x, 2, "old")
	x.d.stop(t)
	x = s.serve("drill", -1)
	s.claimRefused(x, "old-0: offsets 0 to ")
	x.d.stop(t)
}

func TestABackupByHandAndATierDoNotOverlap(t *testing.T) {
	s := newTieredSite(t)
	x := s.serve("data", -1)
	for _, target := range []string{"bucket", "bucket/backups/monday"} {
		s.offline(exitFailed, "--to-tier", "backup", s.in("data"), s.in(target))
	}
	s.offline(exitOK, "", "backup", s.in("data"), s.in("stray"))
	ok(t, os.Rename(s.in("stray"), s.in("bucket")))
	x.refused("taken by hand", "tier", "claim", "--execute", "--accept-data-loss")
	x.d.stop(t)

	ok(t, os.Rename(s.in("bucket"), s.in("stray"))) // release 0.3.0 allows the overlap
	name := s.backedUp()
	ok(t, os.CopyFS(s.in("bucket"), os.DirFS(s.in("stray"))))
	code, _, errs := command("", "restore", s.url, s.in("new"))
	if wantParts(t, errs, "--backup "+name, "--backup . "); code != exitFailed {
		t.Fatalf("status %d", code)
	}
	s.advised(errs, name)
	var listed []tierbackup.Entry
	ok(t, json.Unmarshal([]byte(s.offline(exitOK, "", "tier", "backups", "--json", s.setURL())), &listed))
	if len(listed) != 2 || !listed[0].ByHand || listed[1].Name != name || listed[1].Bytes < 6*recordBytes {
		t.Errorf("listed %+v", listed)
	}
	s.offline(exitOK, goes("old-0", 0, 5), "restore", s.url, s.in("first"), "--backup", ".")
	x = s.serve("first", -1)
	x.refused(goes("old-0", 0, 5), "tier", "claim", "--execute")
	x.d.stop(t)
	const dated = "bucket/backups/20260131-1200" // it looks like the newest of the tier's
	ok(t, errors.Join(os.Rename(s.in("stray"), s.in(dated)), os.Remove(s.in("bucket/"+store.ManifestFile))))
	s.offline(exitOK, "backups/20260131-1200  hand", "tier", "backups", s.url)
	s.offline(exitOK, "tier claim", "restore", s.url, s.in("new"))
	x = s.serve("new", -1)
	x.must("tier", "claim", "--execute")
	x.d.stop(t)
}

func TestADamagedBackupNamesTheOneBefore(t *testing.T) {
	s := newTieredSite(t)
	x := s.ledger()
	older, newer := s.backUp("data"), s.backUp("data")
	x.d.stop(t)
	for _, file := range []string{"plain-0/00000000000000000000.log", store.ManifestFile} {
		ok(t, os.WriteFile(filepath.Join(s.in("bucket/backups"), newer, file), []byte("damage"), 0o600))
		code, _, errs := command("", "restore", s.url, s.in("new"))
		if wantParts(t, errs, "--backup "+older); code != exitFailed {
			t.Fatalf("status %d", code)
		}
		ok(t, os.RemoveAll(s.in("new")))
		s.advised(errs, "holds what the daemon had")
		ok(t, os.RemoveAll(s.in("new")))
	}
	s.offline(exitOK, "damaged", "tier", "backups", s.url)
}

func TestLostManifestsAreRebuilt(t *testing.T) {
	s := newTieredSite(t)
	s.shortened()
	for _, name := range s.glob("bucket/segments/*/0/*.manifest") {
		ok(t, os.WriteFile(name, []byte("damage"), 0o600))
	}
	s.loseManifests("1")
	out := s.offline(exitFailed, "rebuilds", "check", "--tier", s.in("short"), s.setURL())
	if strings.Contains(out, "trim") {
		t.Errorf("harmful advice: %s", out)
	}
	x := s.serve("short", -1)
	until(t, func() error {
		if code, _, errs := command("", "backup", s.in("short"), "--to-tier"); code != exitOK {
			return errors.New(errs)
		}
		return nil
	})
	s.holds(x, 40)
	s.transfer(x, 40, 45)
	x.d.stop(t)
	s.offline(exitOK, "checked too", "check", "--tier", s.in("short"), s.setURL())
}

func TestTheStatusClearsAsSoonAsAManifestIsRebuilt(t *testing.T) {
	s := newTieredSite(t)
	s.ledger().d.stop(t)
	s.loseManifests("0")
	x := s.serve("data", -1)
	x.d.says(t, "has been rebuilt")
	x.must("tier", "status", "--wait", "12s") // the pause after a failed audit or sweep is 15 s
	x.d.stop(t)
}

func TestATrimIsAdvisedOnlyForObjectsThatAreGone(t *testing.T) {
	s := newTieredSite(t)
	x := s.serve(s.restored("new"), -1)
	x.must("tier", "claim", "--execute")
	s.append(x, 2, "old")
	ok(t, os.Remove(s.glob("bucket/segments/*/0/*.log")[0]))
	for _, target := range []string{"--to-tier", s.in("saved")} {
		s.offline(exitFailed, "was stored, but the bucket lacks old-0: offsets 0 to 0", "backup", s.in("new"), target)
	}
	x.d.stop(t)

	ok(t, os.RemoveAll(s.in("bucket/backups")))
	s.loseManifests("0")
	x = s.serve("new", -1)
	s.offline(exitFailed, "", "backup", s.in("new"), "--to-tier")
	s.awaitStatus(x, exitFailed, "run: sekali topic trim old --partition 0 --before 1")
	x.must("topic", "trim", "old", "--partition", "0", "--before", "1", "--execute")
	if got := x.must("consume", "old", "--exit-at-end"); strings.Count(got, "\n") != 7 {
		t.Errorf("consumed %d records", strings.Count(got, "\n"))
	}
	x.d.stop(t)
}
