package fsck

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"sekali/internal/engine"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// TestRepairFar: the durable mark lies further above what is left of a log than a segment reaches. Segments without
// records lead there; a mark that no log can have reached is lowered.
func TestRepairFar(t *testing.T) {
	was := furnished(t)
	delete(was, homeDir+"/"+store.CleanFile)
	for _, c := range []struct {
		topic  string
		above  int64
		absurd bool
	}{{topicOrders, 1, false}, {topicOrders, 5 << 31, false}, {topicEmpty, 5 << 31, false}, {topicOrders, 1 << 50, true}} {
		m := laidOut(t, was)
		end := raiseMark(t, was, m, c.topic, c.above)
		if c.absurd {
			end -= c.above
		}
		rep := checkHome(t, m)
		var plan strings.Builder
		rep.plans()[0].describe(&plan)
		if says := fmt.Sprintf("; new records follow at %d\n", end); !strings.Contains(plan.String(), says) {
			t.Errorf("the plan does not say %q: %s", says, plan.String())
		}
		if after := repaired(t, m, rep); after.Damage > 0 {
			t.Fatalf("%+v\n%s", c, said(after))
		}
		h := mustOpenHome(t, m)
		if base, err := h.Put(c.topic, 0, 9000, 0, 0, "more"); err != nil || base != end {
			t.Errorf("%+v: a new record has offset %d, want %d: %v", c, base, end, err)
		}
		h.MustClose(t)
		if after := checkHome(t, m); after.Damage > 0 {
			t.Fatalf("%+v: after a start and a stop\n%s", c, said(after))
		}
	}
}

// raiseMark writes another durable mark of a partition 0 than the directory has, and returns it.
func raiseMark(t *testing.T, was map[string][]byte, m *vfs.Mem, topic string, by int64) int64 {
	t.Helper()
	marks, err := store.DecodeOffsets(was[homeDir+"/"+store.MarkFile])
	if err != nil {
		t.Fatal(err)
	}
	at := store.Place{Topic: topic}
	marks[at] += by
	if err := store.WriteOffsets(m, homeDir, store.MarkFile, marks); err != nil {
		t.Fatal(err)
	}
	return marks[at]
}

// TestRepairWrongMark: after a clean stop the other files say where the log was closed. A mark above that is wrong, and
// nothing is covered.
func TestRepairWrongMark(t *testing.T) {
	was := furnished(t)
	m := laidOut(t, was)
	end := raiseMark(t, was, m, topicOrders, 100) - 100
	rep := checkHome(t, m)
	if after := repaired(t, m, rep); rep.Damage != 1 || after.Damage > 0 || rep.plans()[0].end() != end {
		t.Errorf("%s\n%s", said(rep), said(after))
	}
}

// TestRepairOverMark: damage that reaches over the durable mark takes the whole batches behind it along, for their
// producers may send again what is lost in front of them. None of their offsets is given out again.
func TestRepairOverMark(t *testing.T) {
	was := killed(t)
	h := mustOpenHome(t, laidOut(t, was))
	want := contents(t, h)[topicOrders+"-0"]
	h.MustClose(t)
	logs := logsOf(was, topicOrders+"-0")
	file := logs[len(logs)-2]
	all := batchesOf(t, was[file])
	k := len(all) / 2
	was[file] = slices.Clone(was[file])
	for _, b := range all[k-1 : k+1] {
		was[file][b.pos+50] ^= 0xff
	}
	m := laidOut(t, was)
	for _, name := range []string{store.MarkFile, store.RecoveryFile} {
		o, err := store.ReadOffsets(m, homeDir, name)
		at := store.Place{Topic: topicOrders}
		o[at] = min(o[at], all[k].v.BaseOffset())
		if err == nil {
			err = store.WriteOffsets(m, homeDir, name, o)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	rep := checkHome(t, m)
	if after := repaired(t, m, rep); after.Damage > 0 {
		t.Fatalf("%s\n%s", said(after), said(rep))
	}
	h = mustOpenHome(t, m)
	defer h.MustClose(t)
	left := slices.DeleteFunc(slices.Clone(want), func(s string) bool { return offsetOf(s) >= all[k-1].v.BaseOffset() })
	if got := contents(t, h)[topicOrders+"-0"]; !slices.Equal(got, left) {
		t.Errorf("%d records are there, want %d of %d\n%s", len(got), len(left), len(want), said(rep))
	}
	end := offsetOf(want[len(want)-1]) + 1
	if base, err := h.Put(topicOrders, 0, 9000, 0, 0, "more"); err != nil || base != end {
		t.Errorf("a new record has offset %d, want %d: %v\n%s", base, end, err, said(rep))
	}
}

// TestRepairJournalGone: the directory of an internal topic is gone. The log ends where it did, so that the snapshot of
// its coordinator counts, and all groups and transactional ids are there. A group may have committed since.
func TestRepairJournalGone(t *testing.T) {
	s, images := written(t)
	for _, im := range images[:2] {
		want := s.twice(im, laidOut(t, im.files, dirsOf(im.files)...))[0].facts
		for _, topic := range []string{engine.OffsetsTopic, engine.TxnTopic} {
			changed := maps.Clone(im.files)
			maps.DeleteFunc(changed, func(name string, _ []byte) bool { return path.Base(path.Dir(name)) == topic+"-0" })
			m := laidOut(t, changed)
			plan, err := repairAll(s, m)
			if rep := checkHome(t, m); err != nil || rep.Damage > 0 {
				t.Fatalf("%s, %s: %v\n%s\n%s", im.name, topic, err, plan, said(rep))
			}
			x := s.twice(im, m)[0]
			differ := slices.DeleteFunc(want.differ(x.facts), func(name string) bool {
				var was, is int64
				_, err1 := fmt.Sscanf(want[name], "["+topicOrders+" %d", &was)
				_, err2 := fmt.Sscanf(x.facts[name], "["+topicOrders+" %d", &is)
				return strings.HasPrefix(name, "group ") && err1 == nil && err2 == nil && 0 < is && is < was
			})
			if x.refused != nil || len(differ) > 0 {
				t.Errorf("%s, %s: %v, not as before: %q\n%s", im.name, topic, x.refused, differ, plan)
			}
		}
	}
}

// TestRepairEndWithoutMark: the file of the durable marks is gone together with a partition's directory, and the repair
// dies at any operation on a file. The next one still knows where the log ended.
func TestRepairEndWithoutMark(t *testing.T) {
	was := furnished(t)
	end := int64(0)
	for _, p := range checkHome(t, laidOut(t, was)).Partitions {
		if p.Topic == topicStamp {
			end = p.End
		}
	}
	maps.DeleteFunc(was, func(name string, _ []byte) bool {
		return name == homeDir+"/"+store.MarkFile || path.Dir(name) == homeDir+"/"+topicStamp+"-0"
	})
	for step := 1; ; step++ {
		m := laidOut(t, was)
		err := checkHome(t, m).plans()[0].apply(vfs.Inject(m, vfs.Rule{Nth: step, Times: -1, Err: errDead}), homeDir)
		after := m.Crash(vfs.CrashPlan{Seed: uint64(step), KeepUnsynced: 50})
		if rep := repaired(t, after, checkHome(t, after, topicStamp+"-0")); rep.Damage > 0 {
			t.Fatalf("step %d: %s", step, said(rep))
		}
		h := mustOpenHome(t, after)
		if base, err := h.Put(topicStamp, 0, 9000, 0, 0, "more"); err != nil || base != end {
			t.Fatalf("step %d: a new record has offset %d, want %d: %v", step, base, end, err)
		}
		h.MustClose(t)
		if err == nil {
			return
		}
	}
}
