package cut

import (
	"slices"
	"testing"

	"sekali/coord"
	"sekali/internal/share"
)

var queued = share.TP{Topic: debits.Topic}

func (s *scene) queueState(incarnation, start int64) {
	state := share.State{Partition: share.NewPartition(share.Progress{TP: queued, Start: start}, incarnation)}
	s.write(offsets, nobody, share.Key{Type: share.KeyState, Group: "q", TP: queued}.Encode(), state.Encode())
}

// claim writes an input, and begins a transaction that claims it.
func (s *scene) claim(incarnation int64) {
	at := s.end(debits)
	s.write(debits, nobody, nil, nil)
	s.begin(credits)
	c := share.Claim{Incarnation: incarnation, Receipts: []share.Span{{First: at, Last: at, Count: 1}}}
	s.write(offsets, teller, share.Key{Type: share.KeyClaim, Group: "q", TP: queued, Serial: at}.Encode(), c.Encode())
}

func (s *scene) wantStart(c *Cut, want int64) {
	s.t.Helper()
	if len(c.Queues.Stored) != 1 || len(c.Offsets) > 0 {
		s.t.Fatalf("the cut has %+v and %v", c.Queues, c.Offsets)
	}
	if got := c.Queues.Stored[0].Positions(debits.Topic, 1)[0]; got.Start != want || c.Ends[debits] < want {
		s.t.Fatalf("the queue has %+v below %d, want the start %d", got, c.Ends[debits], want)
	}
}

func TestClaimCountsOnceItIsCommitted(t *testing.T) {
	s := newScene(t)
	s.queueState(1, 0)
	s.claim(1)
	s.wantStart(s.cut(), 0)
	s.commit(credits, offsets)
	s.wantStart(s.cut(), 1)
}

// Of a queue that begins during a round, the round sees only the marker behind its first output.
func TestOutputBringsItsClaimAndItsInput(t *testing.T) {
	s := newScene(t)
	s.f.Begin()
	ends := s.ends(s.partitions(), s.end)
	s.queueState(1, 0)
	s.claim(1)
	ended := producer{teller.pid, teller.epoch + 1}
	s.state(states, "teller", ended, 2, coord.PrepareCommit, credits, offsets)
	s.mark(credits, ended, true)
	s.mark(offsets, ended, true)
	s.state(states, "teller", ended, 2, coord.CompleteCommit)
	ends.D[credits], ends.S2[states], ends.S3[states] = s.end(credits), s.end(states), s.end(states)
	s.f.Add(ends)
	s.queueState(1, 2)
	for p := range s.logs {
		s.feed(s.f, p, s.end(p))
	}
	c, why := s.f.Next()
	if c == nil {
		t.Fatal(why)
	}
	s.wantStart(c, 1)
}

func TestKafkasQueuesAreNamed(t *testing.T) {
	s, key := newScene(t), []byte{0, kafkaQueueKeyType, 0, 1, 'q'}
	s.write(offsets, nobody, key, []byte{0, 0})
	if got := s.cut().Queues.Others; !slices.Equal(got, []string{"q"}) {
		t.Errorf("others: %q", got)
	}
	s.write(offsets, nobody, key, nil)
	if got := s.cut().Queues.Others; got != nil {
		t.Errorf("after its deletion: %q", got)
	}
}
