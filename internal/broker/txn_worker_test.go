package broker

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/engine"
)

// groupWorker is a member of a consumer group that reads t1, with its producer.
type groupWorker struct {
	*trioProducer
	group, member string
	generation    int32
	clientID      string
}

// worker joins a group, and starts a producer whose coordinator is node 1.
func (c *trio) worker(p txnProtocol, group, member string) *groupWorker {
	w := &groupWorker{trioProducer: c.producer(p, c.idOn(engine.TxnTopic, 1, member)), group: group, member: member}
	w.heartbeat(0)
	return w
}

// heartbeat joins with the epoch 0, and leaves with -1.
func (w *groupWorker) heartbeat(epoch int32) {
	req := consumerJoin(w.group, w.member, "t1")
	req.MemberEpoch = epoch
	w.insist("ConsumerGroupHeartbeat", func() int16 {
		resp := call[*kmsg.ConsumerGroupHeartbeatResponse](w.c.t, w.c.coordinator(w.group).dial(), req)
		w.generation = resp.MemberEpoch
		return resp.ErrorCode
	})
}

// sends adds an offset of t1 to the transaction, and compares the first response that is not worth a retry.
func (w *groupWorker) sends(offset int64, want *kerr.Error) {
	t := w.c.t
	t.Helper()
	raw := rawProducer{t: t, id: w.id, pid: w.pid, epoch: w.epoch}
	if w.offsets < 5 {
		raw.c = w.coordinator().dial()
		raw.register(w.group)
	}

	req := raw.stage(w.offsets, w.group, [16]byte{}, offset)
	if w.generation >= 0 {
		req.MemberID, req.Generation = w.member, w.generation
	}

	var got *kerr.Error
	eventually(t, "TxnOffsetCommit", func() bool {
		raw.c = w.c.coordinator(w.group).dial()
		raw.c.ID = w.clientID
		got = kerr.TypedErrorForCode(raw.code(req))
		return got == nil || !got.Retriable && got != kerr.ConcurrentTransactions
	})
	if got != want {
		t.Fatalf("%s sends the offset %d: %v, want %v", w.member, offset, got, want)
	}
}

// books writes a value to t2 in a transaction with an offset. It aborts if the offset must be rejected.
func (w *groupWorker) books(value string, offset int64, want *kerr.Error) {
	w.c.t.Helper()
	w.write(value, "t2")
	w.sends(offset, want)
	w.finish(want == nil)
}

func TestAMemberCannotCommitAnothersPartition(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, p txnProtocol) {
		c := startTxnTrio(t, nil)
		g := c.idOn(engine.OffsetsTopic, 2, "g")

		c.worker(p, g, "owner").books("p1", 1, nil)
		c.worker(p, g, "other").books("p1", 1, kerr.IllegalGeneration)
		c.wantValues([]string{"p1"}, "t2")
	})
}

func TestAWorkerWithoutAGenerationBooksOnce(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, p txnProtocol) {
		c := startTxnTrio(t, nil)
		g := c.idOn(engine.OffsetsTopic, 2, "g")

		paused := c.worker(p, g, "paused")
		paused.heartbeat(-1)
		next := c.worker(p, g, "next")
		next.generation = -1

		next.books("p1", 1, nil)
		paused.books("p1 and p2", 2, kerr.IllegalGeneration)
		next.books("p2", 2, nil)
		c.wantValues([]string{"p1", "p2"}, "t2")
	})
}

func TestAWorkerThatWakesAfterADeployBooksNothing(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, p txnProtocol) {
		c := startTxnTrio(t, nil)
		g := c.idOn(engine.OffsetsTopic, 2, "g")
		worker := func(name string) *groupWorker {
			w := c.worker(p, g, name)
			w.generation = -1
			return w
		}

		paused := worker("paused")
		paused.heartbeat(-1)
		next := worker("next")
		next.books("p1", 1, nil)
		next.heartbeat(-1)
		third := worker("third")

		paused.books("p1 and p2", 2, kerr.IllegalGeneration)
		third.books("p2", 2, nil)
		third.heartbeat(-1)
		fourth := worker("fourth")

		next.books("p2 and p3", 3, kerr.IllegalGeneration)
		fourth.books("p3", 3, nil)
		fourth.heartbeat(-1)

		restarted := c.worker(p, g, "third")
		restarted.generation = -1
		restarted.books("p4", 4, nil)
		c.wantValues([]string{"p1", "p2", "p3", "p4"}, "t2")
	})
}

// aiokafka sends nothing more after a rejection of its offsets.
func TestTheBrokerAbortsForAiokafka(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTxnTrio(t, nil)
		g := c.idOn(engine.OffsetsTopic, 2, "g")

		paused := c.worker(txnProtocols[0], g, "paused")
		paused.heartbeat(-1)
		paused.clientID = "aiokafka-producer-1"
		next := c.worker(txnProtocols[0], g, "next")
		next.generation = -1
		next.books("p1", 1, nil)

		paused.write("p1 and p2", "t2")
		paused.sends(2, kerr.InvalidProducerEpoch)
		if state := describeTxn(t, paused.coordinator().dial(), paused.id).State; !strings.HasSuffix(state, "Abort") {
			t.Fatalf("the transaction is %s", state)
		}

		next.books("p2", 2, nil)
		c.wantValues([]string{"p1", "p2"}, "t2")
	})
}

func TestAMemberGoesOnAfterItsTransactionHasTimedOut(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTxnTrio(t, nil)
		w := c.worker(txnProtocols[1], c.idOn(engine.OffsetsTopic, 2, "g"), "slow")
		w.shortenTimeout()
		timesOut := func() {
			eventually(t, "the timeout", func() bool {
				_, open := committedValues(t, c.node(2).dial(), "t2")
				return !open
			})
		}

		w.write("late", "t2")
		timesOut()
		w.sends(1, kerr.IllegalGeneration)
		w.finish(false)

		// The group's partition knows of the abort, if the transaction had offsets already.
		w.write("late", "t2")
		w.sends(1, nil)
		timesOut()
		w.sends(2, kerr.IllegalGeneration)
		w.finish(false)

		w.books("p1", 1, nil)
		c.wantValues([]string{"p1"}, "t2")

		// A producer that is no member need not read again after ILLEGAL_GENERATION, and one that was replaced must stop.
		outsider := *w
		outsider.generation = -1
		w.write("late", "t2")
		timesOut()
		outsider.sends(2, kerr.InvalidProducerEpoch)

		c.producer(txnProtocols[1], w.id)
		w.sends(2, kerr.InvalidProducerEpoch)
	})
}
