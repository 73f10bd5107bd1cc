package fsck

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"sekali/internal/storage/store"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
	"sekali/meta"
)

const metaFile = homeDir + "/" + meta.LogName

// ruled is a directory of two starts whose metadata holds rules, given and taken back, around three topics with a
// record each: ledger, grown, which got another partition, and again, which had been another topic before.
func ruled(t *testing.T) map[string][]byte {
	m := vfs.NewMem()
	h := mustOpenHome(t, m)
	rule := func(key string, value []byte) {
		_, err := h.Meta.Txn(context.Background(), nil, []meta.Op{{Key: "acl/" + key, Value: value}})
		ok(t, err)
	}
	rule("fired", []byte("allow"))
	ok(t, h.Create("again", 1, map[string]string{"retention.ms": "1000"}))
	ok(t, h.Store.DeleteTopic(h.Store.Catalog().ByName["again"].ID, nil))
	ok(t, h.Create("again", 1, nil))
	ok(t, h.Create("ledger", 1, map[string]string{"retention.ms": "-1"}))
	ok(t, h.Create("grown", 1, map[string]string{"retention.ms": "-1"}))
	ok(t, storetest.Apply(h.Store, store.EditPartitions("grown", 2, nil)))
	for _, name := range []string{"again", "ledger", "grown"} {
		_, err := h.Put(name, 0, -1, 0, 0, "old")
		ok(t, err)
	}
	h.MustClose(t)
	h = mustOpenHome(t, m)
	ok(t, h.Create("plain", 1, nil))
	rule("mallory", []byte("deny"))
	rule("fired", nil)
	h.MustClose(t)
	return files(t, m, homeDir)
}

// hit changes one byte of the metadata in each of the given occurrences of a text, counted from 0.
func hit(t *testing.T, was map[string][]byte, text string, nth ...int) map[string][]byte {
	all := maps.Clone(was)
	all[metaFile] = slices.Clone(was[metaFile])
	for n, at := 0, 0; n <= slices.Max(nth); n++ {
		i := bytes.Index(was[metaFile][at:], []byte(text))
		if i < 0 {
			t.Fatalf("%s is there %d times", text, n)
		}
		if slices.Contains(nth, n) {
			all[metaFile][at+i] ^= 1
		}
		at += i + len(text)
	}
	return all
}

// servesRuled starts on a repaired directory of ruled: the last rules hold, the epoch is new, the topic is whole.
func servesRuled(t *testing.T, m vfs.FS, topic string) {
	t.Helper()
	h := mustOpenHome(t, m)
	defer h.MustClose(t)
	state, _, err := h.Meta.Snapshot(context.Background())
	ok(t, err)
	_, allowed := state.Get("acl/fired")
	if _, denied := state.Get("acl/mallory"); allowed || !denied {
		t.Errorf("the deleted rule is there: %v; the last one made: %v", allowed, denied)
	}
	if it, _ := state.Get(metaEpoch); slices.Contains([]string{"1", "2", "3"}, string(it.Value)) {
		t.Errorf("epoch %s is given out again", it.Value)
	}
	const unlimited = `{"retention.bytes":"-1","retention.ms":"-1"}` // a lost change may have raised the default
	if it, found := state.Get("config/topic/plain"); found && string(it.Value) != unlimited {
		t.Errorf("a topic that lost nothing has the settings %s", it.Value)
	}
	if it, _ := state.Get("config/topic/" + topic); !strings.Contains(string(it.Value), `"retention.ms":"-1"`) {
		t.Errorf("%s has the settings %q", topic, it.Value)
	}
	if l, err := h.Log(topic, 0); err != nil || l.Offsets().End != 1 {
		t.Errorf("the record of %s is gone: %v", topic, err)
	}
}

// TestRepairMeta: damage in the middle of the metadata costs the damaged records alone, and no topic its records.
func TestRepairMeta(t *testing.T) {
	was := ruled(t)
	torn := hit(t, was, "ledger", 0)
	torn[metaFile] = append(torn[metaFile], "MR\x01"...)
	for _, c := range []struct {
		name, topic string
		all         map[string][]byte
	}{
		{"creation", "ledger", hit(t, was, "ledger", 0)},
		{"and a torn end", "ledger", torn},
		{"header", "ledger", hit(t, was, "SKML", 0)},
		{"epoch after a deletion", "ledger", hit(t, was, metaEpoch, 1)},
		{"last epoch", "ledger", hit(t, was, metaEpoch, 2)},
		{"creation before growth", "grown", hit(t, was, `topic/grown`, 0)},
		{"end of a deletion", "again", hit(t, was, "topic/again", 3)},
		{"end of a deletion and creation", "again", hit(t, was, "topic/again", 3, 5)},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := laidOut(t, c.all)
			fix := checkHome(t, m).fix
			var plan strings.Builder
			fix.describe(&plan)
			for _, want := range []string{"may hold again", "DENY", "sekali acl list"} {
				if !strings.Contains(plan.String(), want) {
					t.Errorf("the plan lacks %q:%s", want, &plan)
				}
			}
			ok(t, fix.apply(m))
			if !bytes.Equal(files(t, m, homeDir)[metaFile+".cut"], c.all[metaFile]) {
				t.Error("the old file is not kept")
			}
			servesRuled(t, m, c.topic)
		})
	}
}

// TestRepairMetaCrash: wherever the repair dies, a start is refused or finds it done, and the next repair ends it.
func TestRepairMetaCrash(t *testing.T) {
	all := hit(t, ruled(t), "ledger", 0)
	for step := 1; ; step++ {
		m := laidOut(t, all)
		if checkHome(t, m).fix.apply(vfs.Inject(m, vfs.Rule{Nth: step, Times: -1, Err: errDead})) == nil {
			return
		}
		m = m.Crash(vfs.CrashPlan{Seed: uint64(step), KeepUnsynced: 50 * (step % 3)})
		if h, err := openHome(m); err == nil {
			h.MustClose(t)
		} else {
			ok(t, checkHome(t, m).fix.apply(m))
		}
		servesRuled(t, m, "ledger")
	}
}

// TestCheckUnknownTopic: what the check says of a directory that the metadata does not know is what a start does.
func TestCheckUnknownTopic(t *testing.T) {
	was := ruled(t)
	m := laidOut(t, hit(t, was, "ledger", 0))
	ok(t, checkHome(t, m).fix.apply(m))
	rep := checkHome(t, m)
	if text := said(rep); rep.Damage > 0 || strings.Contains(text, "-stray") || !strings.Contains(text, "takes it over") {
		t.Errorf("after the repair: %s", text)
	}
	servesRuled(t, m, "ledger")

	short := maps.Clone(was)
	short[metaFile] = was[metaFile][:bytes.Index(was[metaFile], []byte("ledger"))]
	if text := said(checkHome(t, laidOut(t, short))); strings.Contains(text, "-stray") {
		t.Errorf("where the start is refused: %s", text)
	}

	was[homeDir+"/nobody-0/00000000000000000000.log"] = was[homeDir+"/ledger-0/00000000000000000000.log"]
	if text := said(checkHome(t, laidOut(t, was))); !strings.Contains(text, "sets it aside as -stray") {
		t.Errorf("beside whole metadata: %s", text)
	}
}

func TestUnreadableQuotaIsDamage(t *testing.T) {
	m := vfs.NewMem()
	h := mustOpenHome(t, m)
	_, err := h.Meta.Txn(context.Background(), nil, []meta.Op{{Key: "config/quota/00", Value: []byte("{}")}})
	ok(t, err)
	h.MustClose(t)
	if found := said(checkHome(t, m)); !strings.Contains(found, "config/quota/00") {
		t.Errorf("the findings: %s", found)
	}
}
