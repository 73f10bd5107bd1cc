package mirror

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/front/fronttag"
	"sekali/internal/mirror"
	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/status"
)

// withoutRounds returns a source that does not list the ends of its group offsets, but those of all else.
func (p *pair) withoutRounds() mirror.Options { return p.withoutEndsOf(cut.OffsetsTopic) }

func TestPlainRecordWaitsForTheCommitsBeforeIt(t *testing.T) {
	t.Parallel()
	for what, earlier := range map[string][]string{"the first commit": nil, "a later commit": {"1"}} {
		t.Run(what, func(t *testing.T) {
			p := newPair(t, "a", "receipts")
			p.from.commit("g", "a", 0)
			for _, value := range earlier {
				p.from.transact(value, "a")
			}
			p.copyAll(mirror.Options{})
			m := p.run(p.withoutRounds())
			p.from.write("receipts", "in a lull")
			p.awaitStored("receipts")
			passed := []string{"in a lull"}[len(earlier):] // a source with transactions needs a backlog for that
			p.to.wantValues("the lull", "receipts", passed...)
			p.from.transact("2", "a")
			p.from.write("receipts", "for 2")
			p.awaitStored("receipts")
			m.stop()
			plan := p.promote()
			p.to.wantValues("M3", "a", earlier...)
			p.to.wantValues("M15", "receipts", passed...)
			p.to.wantValues("M17", plan.Overridden[len(plan.Overridden)-1].KeptIn,
				[]string{"in a lull", "for 2"}[len(passed):]...)
		})
	}
}

// A backlog skips the journal in a lull, but the journal knows of it first, so a crash does not pass for a torn state.
func TestBacklogInALull(t *testing.T) {
	p := newPair(t, "receipts")
	_, err := p.from.DB().Writer(t.Context(), "idle") // the only entry of the transaction log
	must(t, err)
	p.from.commit("g", "receipts", 0)
	p.copyAll(mirror.Options{})
	noise := make([]byte, 800<<10)
	_, _ = rand.Read(noise)
	for range 4 { // more than one response has
		_, err := p.from.DB().Append(t.Context(), "receipts", sekali.Record{Value: noise})
		must(t, err)
	}
	o := p.withoutRounds()
	o.Target = p.to.asTarget(t, func(_ kmsg.Key, frame []byte) bool {
		if len(frame) > len(noise) {
			s, _, err := journal.NewReader(p.to.c, name).Latest(t.Context())
			if err != nil || s.Topics[0].Partitions[0].Cleared != 4 {
				t.Errorf("M3: the backlog is written at the state %+v, %v", s, err)
			}
		}
		return true
	})
	m := p.run(o)
	p.awaitStored("receipts")
	m.stop()
	if end := p.to.bounds("receipts").End; end != 4 {
		t.Errorf("the partition ends at offset %d", end)
	}
	p.promote()
}

// The source has no holds, as Kafka has none, and gets a commit and a receipt before each list of its transaction log.
func TestBusySourceWithoutHolds(t *testing.T) {
	p := newPair(t, "a", "receipts")
	p.from.transact("0", "a")
	var mu sync.Mutex
	busy := true
	m := p.run(mirror.Options{Source: p.from.asSource(t, func(key kmsg.Key, frame []byte) bool {
		if key != kmsg.ListOffsets || !bytes.Contains(frame, []byte(cut.StateTopic)) {
			return true
		}
		req, err := listRequest(frame)
		if h, held := fronttag.HoldOf(&req.UnknownTags); held {
			frame[bytes.Index(frame, binary.BigEndian.AppendUint64(nil, h.Token))-3] ^= 0x20 // in the number of the tag
		}
		mu.Lock()
		defer mu.Unlock()
		if busy {
			p.from.transact("1", "a")
			p.from.write("receipts", "1")
		}
		return err == nil
	})})
	rest := func() {
		mu.Lock()
		defer mu.Unlock()
		busy = false
	}
	defer rest()
	p.await("a cut", func(s *journal.State) bool { return s.Cut != nil })
	m.stop()
	rest()
	st, err := status.Read(t.Context(), p.to.c, name)
	if err != nil || !st.Unordered || !strings.Contains(st.Problems[0], `leaves out the commits of "writer" in [a-0]`) {
		t.Fatalf("M15: %+v, %v", st, err)
	}
	p.wantRisk("M15", "the plain records in receipts-0, offsets ")
	p.copyAll(mirror.Options{})
	p.promote()
}

// The source gets receipts and commits in turn before each list of ends, unless it holds its commits back. A cut must
// be a prefix of that sequence.
func TestWritesBetweenTheListsOfARound(t *testing.T) {
	p := newPair(t, "a", "receipts")
	pairs := func(n int) {
		for range n {
			p.from.write("receipts", "1")
			p.from.transact("1", "a")
		}
	}
	pairs(1)
	var mu sync.Mutex
	var holding, stopped bool
	m := p.run(mirror.Options{Source: p.from.asSource(t, func(key kmsg.Key, frame []byte) bool {
		if key != kmsg.ListOffsets {
			return true
		}
		req, err := listRequest(frame)
		mu.Lock()
		defer mu.Unlock()
		if h, held := fronttag.HoldOf(&req.UnknownTags); held {
			holding = !h.Release
		} else if !holding && !stopped {
			pairs(2)
		}
		return err == nil
	})})
	stop := sync.OnceFunc(func() {
		m.stop()
		mu.Lock()
		defer mu.Unlock()
		stopped = true
	})
	defer stop()
	p.await("a cut", func(s *journal.State) bool { return s.Cut != nil })
	stop()
	p.promote()
	commits, receipts := len(p.to.values("a")), len(p.to.values("receipts"))
	if commits == 0 || receipts < commits || receipts > commits+1 {
		t.Errorf("M15: the promotion has %d commits and %d receipts", commits, receipts)
	}
}
