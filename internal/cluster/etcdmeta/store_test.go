package etcdmeta

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sekali/meta"
	"sekali/meta/metatest"
)

func TestConformance(t *testing.T) {
	if checks := flag.Lookup("rapid.checks"); checks.Value.String() == checks.DefValue {
		must(t, checks.Value.Set("10")) // each check starts several members
	}
	metatest.Run(t, metatest.Harness{
		Open:  func(t *testing.T) meta.MetadataStore { return start(t, configs(t, 1)[0]) },
		Close: func(t *testing.T, s meta.MetadataStore) { must(t, s.(*Store).Close()) },
		Reopen: func(t *testing.T, s meta.MetadataStore) meta.MetadataStore {
			must(t, s.(*Store).Close())
			return start(t, s.(*Store).cfg)
		},
		Forget: func(t *testing.T, s meta.MetadataStore) {
			for range watchBytesMax/meta.ValueBytesMax + 2 {
				set(t, s.(*Store), "filler", strings.Repeat("x", meta.ValueBytesMax))
			}
		},
	})
}

func TestCopiesOfAWriteApplyOnce(t *testing.T) {
	s := start(t, configs(t, 1)[0])
	send := func(p *proposal) (meta.Outcome, bool) {
		response, err := s.srv.Txn(patient(t), p.request())
		must(t, err)
		return p.outcome(response)
	}
	snapshot(t, s)
	p := &proposal{slot: []byte(slotPrefix + "a")}
	p.txn = p.translate(nil, []meta.Op{{Key: "k", Value: []byte("first")}})
	send(p)
	set(t, s, "k", "second")
	if out, done := send(p); !done || !out.Applied || out.Rev != 1 {
		t.Fatalf("the copy gave %+v, done %v; want the first one's revision", out, done)
	}
	expect(t, s, "k", "second")

	// The second copy is rejected, and the first arrives when the condition has come to hold.
	late := &proposal{slot: []byte(slotPrefix + "b")}
	late.txn = late.translate([]meta.Cond{{Key: "k"}}, []meta.Op{{Key: "k", Value: []byte("late")}})
	second := *late
	second.unsure = true
	if out, done := send(&second); !done || out.Applied || len(out.Now) != 1 {
		t.Fatalf("%+v, done %v; want a rejection", out, done)
	}
	_, err := s.Txn(patient(t), nil, []meta.Op{{Key: "k"}})
	must(t, err)
	send(late)
	expect(t, s, "k", "")
}

func TestCompactionKeepsTheLatestRevisions(t *testing.T) {
	c := configs(t, 1)[0]
	c.keep = 50
	s := start(t, c)
	for i := range 199 {
		set(t, s, "k", fmt.Sprint(i))
	}
	eventually(t, "compaction to revision 150", func() bool { return s.srv.KV().FirstRev() == 150 })
}

func TestHistoryNeverFillsTheStore(t *testing.T) {
	c := configs(t, 1)[0]
	c.Quota = 64 << 10
	s := start(t, c)
	value := strings.Repeat("x", 16<<10)
	for i := range 400 {
		_, err := s.Txn(patient(t), nil, []meta.Op{
			{Key: fmt.Sprint("topic/", i), Value: []byte(value)}, {Key: fmt.Sprint("topic/", i-1)},
		})
		must(t, err)
	}
	eventually(t, "history is given back", func() bool {
		s.srv.Backend().ForceCommit()
		set(t, s, "k", "v") // bbolt frees pages at a later commit
		return s.srv.Backend().SizeInUse() < 8*c.Quota
	})
}

func TestFullStoreRecoversByDeleting(t *testing.T) {
	c := configs(t, 1)[0]
	c.Quota = 10_000
	s := start(t, c)
	create := func(i int) error {
		_, err := s.Txn(patient(t), nil, []meta.Op{{Key: fmt.Sprint("topic/", i), Value: make([]byte, 990)}})
		return err
	}
	for i := range 10 {
		must(t, create(i))
	}
	must(t, s.Close())
	s = start(t, c)
	if err := create(10); !errors.Is(err, ErrFull) || errors.Is(err, meta.ErrUnknown) {
		t.Fatalf("creating in a full store: %v", err)
	}
	if h := s.Health(); h.Bytes != 9970 || len(h.Alarms) != 1 {
		t.Fatalf("%+v", h)
	}
	set(t, s, "live/1", strings.Repeat("x", 100))
	set(t, s, "topic/0", strings.Repeat("x", 1100))
	_, err := s.Txn(patient(t), nil, []meta.Op{{Key: "topic/0"}, {Key: "topic/1"}})
	must(t, err)
	must(t, create(10))
}

func TestAuditRepairsTheCache(t *testing.T) {
	s := start(t, configs(t, 1)[0])
	rev := set(t, s, "k", "right")
	changes, err := s.Watch(patient(t), rev)
	must(t, err)
	wrong := *s.cache.now.Load()
	wrong.state = meta.NewState([]meta.Item{{Key: "k", Value: []byte("wrong"), Rev: rev}})
	s.cache.reset(&wrong)
	nudge(s.suspect) // a short interval could take a slow cache for a wrong one before the watch begins
	if change, ok := <-changes; ok {
		t.Fatalf("the watcher of a wrong cache went on with %+v", change)
	}
	if _, err := s.Watch(patient(t), rev); !errors.Is(err, meta.ErrCompacted) {
		t.Fatalf("watching again: %v", err)
	}
	expect(t, s, "k", "right")
}

func TestDamagedFilesGiveAnError(t *testing.T) {
	c := configs(t, 1)[0]
	s := start(t, c)
	set(t, s, "k", "v")
	must(t, s.Close())
	must(t, os.WriteFile(filepath.Join(c.Dir, "member", "snap", "db"), []byte(strings.Repeat("x", 1<<16)), 0o600))
	if _, err := Open(t.Context(), c); err == nil || !strings.Contains(err.Error(), c.Dir+"/member/snap/db is damaged") {
		t.Fatalf("opening a damaged member: %v", err)
	}
}
