package fsck

import (
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"sekali/internal/engine"
	"sekali/internal/storage/store"
	"sekali/internal/testkit"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
)

// TestMendCrash: a repair that dies at any operation on a file, by a kill or a power cut, leaves a directory from which
// the next one comes to the same end, whether a daemon was started in between or not: no other batches are given up,
// and each log ends where it did, also one whose last batch or whole directory is gone.
func TestMendCrash(t *testing.T) {
	slow.Sweep(t)
	t.Parallel()
	was := furnished(t)
	h := mustOpenHome(t, laidOut(t, was))
	want := view(t, h)
	h.MustClose(t)
	ends := map[string]int64{}
	for _, p := range checkHome(t, laidOut(t, was)).Partitions {
		ends[p.name()] = p.End
	}
	changed := maps.Clone(was)
	maps.DeleteFunc(changed, func(name string, _ []byte) bool { return path.Dir(name) == homeDir+"/"+topicTrim+"-0" })
	want[topicTrim+"-0"] = nil
	last := len(logsOf(was, topicStamp+"-0")) - 1
	for _, hit := range []struct {
		part     string
		log, nth int // the batch that is damaged
	}{{topicOrders + "-0", 1, 2}, {topicOrders + "-0", 1, 7}, {topicOrders + "-0", 2, 0}, {topicTxn + "-0", 0, 4},
		{topicStamp + "-0", last, -1}} {
		file := logsOf(was, hit.part)[hit.log]
		all := batchesOf(t, was[file])
		b := all[(hit.nth+len(all))%len(all)]
		changed[file] = slices.Clone(changed[file])
		changed[file][b.pos+50] ^= 1
		for view := range want {
			if of(view, hit.part) && !b.v.Attrs().Control() {
				want[view] = without(want[view], b.v)
			}
		}
	}
	steps, stride := 0, 4
	if os.Getenv(sizeVar) != "" {
		stride = 1
	}
	for step := 1; ; step += stride {
		m := laidOut(t, changed)
		done := true
		dying := vfs.Inject(m, vfs.Rule{Nth: step, Times: -1, Err: errDead})
		for _, p := range checkHome(t, m).plans() {
			done = done && p.apply(dying, homeDir) == nil
		}
		if done {
			break
		}
		steps++
		var after *vfs.Mem
		if chance := 50 * (steps % 4); chance > 100 {
			after = m.Kill()
		} else {
			after = m.Crash(vfs.CrashPlan{Seed: uint64(step), KeepUnsynced: chance, Garble: steps%8 < 4})
		}
		if steps%3 == 0 {
			h := mustOpenHome(t, after)
			for name := range ends {
				tp, _, _ := store.ParseDir(name)
				if _, err := h.Log(tp.Topic, tp.Partition); err != nil && tp.Topic != topicTrim && tp.Topic != topicStamp {
					t.Fatalf("step %d: %v", step, err) // those two lack their end
				}
			}
			_ = h.Close() // tells of those that are offline
		}
		got, rep := healed(t, "step", after)
		for view := range want {
			if !slices.Equal(got[view], want[view]) {
				t.Fatalf("step %d: %s: %d records, want %d\n%s", step, view, len(got[view]), len(want[view]), said(rep))
			}
		}
		for _, p := range checkHome(t, after).Partitions {
			if p.End < ends[p.name()] {
				t.Fatalf("step %d: %s ends at %d, below %d\n%s", step, p.name(), p.End, ends[p.name()], said(rep))
			}
		}
	}
	if steps < 50/stride {
		t.Errorf("the repair has only %d steps", steps)
	}
}

// TestMendJournals: one bit in the log of a coordinator, with no snapshot file to go by, costs one record after the
// repair: all groups and transactional ids are served, and at most one of them is told an older state.
func TestMendJournals(t *testing.T) {
	slow.Sweep(t)
	t.Parallel()
	s, images := written(t)
	for _, im := range images[:2] {
		was := maps.Clone(im.files)
		maps.DeleteFunc(was, func(name string, _ []byte) bool {
			return strings.HasPrefix(path.Base(name), engine.TxnSnapshotPrefix) ||
				strings.HasPrefix(path.Base(name), engine.GroupSnapshotPrefix)
		})
		want := s.twice(im, laidOut(t, was, dirsOf(im.files)...))[0].facts
		for _, topic := range []string{engine.OffsetsTopic, engine.TxnTopic} {
			file := logsOf(was, topic+"-0")[0]
			all := batchesOf(t, testkit.Written(was[file]))
			for i := len(all) - 1; i >= 0; i -= 7 {
				changed := maps.Clone(was)
				changed[file] = slices.Clone(was[file])
				changed[file][all[i].pos+62] ^= 1
				m := laidOut(t, changed, dirsOf(im.files)...)
				plan, err := repairAll(s, m)
				if rep := checkHome(t, m); err != nil || rep.Damage > 0 {
					t.Fatalf("%s, batch %d of %s: %v\n%s\n%s", im.name, i, file, err, plan, said(rep))
				}
				x := s.twice(im, m)[0]
				var older []string
				for _, name := range want.differ(x.facts) {
					if strings.HasPrefix(name, "group ") || strings.HasPrefix(name, "id ") {
						older = append(older, fmt.Sprintf("%s: %s, was %s", name, x.facts[name], want[name]))
					}
				}
				if len(older) > 1 || strings.Contains(fmt.Sprint(older), "code 16") || x.refused != nil {
					t.Errorf("%s, batch %d of %s: %v %q\n%s", im.name, i, file, x.refused, older, plan)
				}
			}
		}
	}
}
