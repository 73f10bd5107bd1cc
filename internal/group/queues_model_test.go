package group

import (
	"errors"
	"flag"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"sekali/internal/share"
)

var queueSeeds = flag.Uint64("queue-seeds", 30, "random histories of TestQueueModel")

// queueModel has workers that claim old and new receipts, while the journal stalls, fails and is shortened.
type queueModel struct {
	*queueWorld
	*rand.Rand
	receipts  []share.Span
	counts    map[int64]int16               // the last delivery of each offset
	open      map[int64]map[*outcomes]int64 // by producer id, the offset of each claim
	committed map[int64]bool
	untold    []func()
}

func (m *queueModel) delivered(r share.Reply) {
	if r.Code != 0 {
		return
	}
	m.incarnation = r.Parts[0].Incarnation
	for _, s := range r.Parts[0].Grants {
		for at := s.First; at <= s.Last; at++ {
			if m.committed[at] || s.Count <= m.counts[at] {
				m.t.Fatalf("delivery %d of offset %d after %d; committed: %v", s.Count, at, m.counts[at], m.committed[at])
			}
			m.counts[at], m.receipts = s.Count, append(m.receipts, share.Span{First: at, Last: at, Count: s.Count})
		}
	}
}

// end ends a transaction. The shard hears of it later.
func (m *queueModel) end(pid int64, commit bool) {
	m.j.flush()
	claimed := map[int64]bool{}
	for o, at := range m.open[pid] {
		if code := (*o)[0]; code == nil {
			claimed[at] = true
		} else if code.Retriable {
			commit = false
		}
	}
	for at := range claimed {
		if m.committed[at] {
			m.t.Fatalf("offset %d was claimed after its commit", at)
		}
		if commit {
			m.committed[at] = true
		}
	}
	clear(m.open[pid])
	m.untold = append(m.untold, m.mark(pid, commit))
}

func (m *queueModel) step() {
	pid := m.Int64N(3)
	switch n := m.IntN(20); {
	case n < 4 || len(m.receipts) == 0 && n < 10:
		m.fetch(1+m.Int32N(2), share.Question{}, m.delivered)
	case n < 10:
		s := m.receipts[max(len(m.receipts)-1-m.IntN(5), 0)]
		if text := share.FormatReceipts([]share.Span{s}); n < 9 {
			m.open[pid][m.claim(pid, text, func(in *CommitIn) { in.Trial = m.IntN(2) == 0 })] = s.First
		} else {
			m.ack(share.Release, text)
		}
	case n < 12:
		m.end(pid, m.IntN(3) > 0)
	case n < 14:
		for _, tell := range m.untold {
			tell()
		}
		m.untold = nil
	case n < 17:
		m.advance(time.Duration(m.IntN(3000)) * time.Millisecond)
	case n < 19:
		m.j.flush()
		if m.j.held, m.j.fail = m.IntN(2) == 0, nil; m.IntN(8) == 0 {
			m.j.fail = errors.New("the disk is full")
		}
	default:
		m.failover()
		m.untold = nil
	}
}

// checkLoads loads the durable journal with and without its snapshot (I14). Exactly the committed records are done.
func (m *queueModel) checkLoads() {
	var loaded [2]share.Progress
	for i := range loaded {
		w := newQueueWorld(m.t)
		if w.j, w.set = m.j.crash(), m.set; i == 0 {
			w.snaps.asOf[0], w.snaps.data[0] = m.snaps.asOf[0], m.snaps.data[0]
		}
		w.adopt()
		loaded[i] = w.progress()
	}
	for at := range m.part.High {
		if done := loaded[0].Lag(at+1) == loaded[0].Lag(at); done != m.committed[at] {
			m.t.Fatalf("offset %d: done %v after a load, committed %v", at, done, m.committed[at])
		}
	}
	if !reflect.DeepEqual(loaded[0], loaded[1]) {
		m.t.Fatalf("with the snapshot %+v, without %+v", loaded[0], loaded[1])
	}
}

func TestQueueModel(t *testing.T) {
	var seed uint64
	defer func() { t.Log("last seed:", seed) }()
	commits, shortened := 0, int64(0)
	for seed = range *queueSeeds {
		m := &queueModel{
			queueWorld: newQueueWorld(t, func(c *Config) { c.SnapshotEvery, c.RewriteEvery = 3, 5 }),
			Rand:       rand.New(rand.NewPCG(seed, 0)), counts: map[int64]int16{}, committed: map[int64]bool{},
			open: map[int64]map[*outcomes]int64{0: {}, 1: {}, 2: {}},
		}
		m.set.Lock, m.set.DeliveryLimit, m.part.High, m.part.Stable = 4*time.Second, 1000, 40, 40
		for range 200 {
			m.step()
			m.checkLoads()
		}
		for pid := range int64(3) {
			m.end(pid, true)
		}
		m.failover()
		m.advance(time.Minute)
		m.receipts = nil
		if m.fetch(100, share.Question{}, m.delivered); len(m.receipts)+len(m.committed) != 40 {
			t.Fatalf("%d committed, and only %v come again", len(m.committed), m.receipts)
		}
		if live := len(m.m.all()[0].others); live != 2 {
			t.Fatalf("%d live records, want the group and its state", live)
		}
		commits, shortened = commits+len(m.committed), shortened+m.j.Start()
	}
	if commits == 0 || shortened == 0 {
		t.Errorf("%d commits, %d records dropped from journals", commits, shortened)
	}
}
