package broker

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/coord"
	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/cluster/peer"
	"sekali/internal/engine"
	"sekali/internal/front"
	"sekali/internal/share"
)

// lateWrite is a cluster in which node 2 leads t2 and coordinates a group, and node 1 coordinates a producer.
type lateWrite struct {
	*trioProducer
	group string

	owner    bool // the write waits for the check of its producer id, and not for its verification
	response bool // node 1's response is late, and not the request to it
}

// atEveryWait runs a test for each message between nodes for which a transactional write waits.
func atEveryWait(t *testing.T, test func(*testing.T, lateWrite)) {
	for _, p := range txnProtocols {
		for _, w := range []lateWrite{{}, {response: true}, {owner: true}, {owner: true, response: true}} {
			runInBubble(t, fmt.Sprintf("%s,owner=%v,response=%v", p.name, w.owner, w.response), func(t *testing.T) {
				c := startTxnTrio(t, func(cfg *Config) {
					cfg.Security.Authorizer, cfg.Security.Supers = "acl", auth.Anonymous
				})
				c.coordinator("any")
				c.awaitISR(engine.OffsetsTopic, 3)

				w.group = c.idOn(engine.OffsetsTopic, 2, "billing")
				w.trioProducer = c.producer(p, c.idOn(engine.TxnTopic, 1, "pay"))
				test(t, w)
			})
		}
	}
}

// send returns when a request waits at node 2. resume delivers the late message, and waits for the request's end.
func (w lateWrite) send(req kmsg.Request) (resume func()) {
	t, c := w.c.t, w.c
	held, id := make(chan func(), 1), int64(-1)
	c.edit(func(from, to int32, m *peer.Replication) {
		if id < 0 && len(m.Verifies) == 1 && (m.Verifies[0].Check == int32(coord.CheckOwner)) == w.owner {
			id = m.Verifies[0].ID
		}

		isRequest := len(m.Verifies) == 1 && m.Verifies[0].ID == id
		isResponse := len(m.Verified) == 1 && m.Verified[0].ID == id
		if isResponse || isRequest && !w.response {
			late := &peer.Replication{Revision: m.Revision, Verifies: m.Verifies, Verified: m.Verified}
			m.Verifies, m.Verified = nil, nil
			held <- func() { c.node(from).cfg.Cluster.Net.Send(to, late) }
		}
	})

	ended := make(chan struct{})
	conn := c.node(2).dial()
	go func() {
		defer close(ended)
		call[kmsg.Response](t, conn, req)
	}()
	deliver := <-held
	c.edit(nil)

	return func() {
		select {
		case <-ended:
			t.Fatal("the request has ended without the late message")
		default:
		}
		deliver()
		<-ended
	}
}

func (w lateWrite) sendOffset(offset int64) (resume func()) {
	raw := rawProducer{t: w.c.t, c: w.coordinator().dial(), id: w.id, pid: w.pid, epoch: w.epoch}
	if w.offsets < api.TxnCommitAdds {
		raw.register(w.group)
	}
	return w.send(raw.stage(w.offsets, w.group, [16]byte{}, offset))
}

func TestLateOffsetReplacesNoLaterOne(t *testing.T) {
	for name, commits := range map[string]bool{"of the next transaction": true, "of its own transaction": false} {
		t.Run(name, func(t *testing.T) {
			atEveryWait(t, func(t *testing.T, w lateWrite) {
				resume := w.sendOffset(44)
				w.stage(w.group, 44) // the client's retry
				if commits {
					w.finish(true)
				}

				w.stage(w.group, 55)
				resume()
				w.finish(true)

				if got := position(t, w.c.node(2).dial(), w.group, "t1", 0, true); got.Offset != 55 {
					t.Errorf("the group is at %d (code %d), want 55", got.Offset, got.ErrorCode)
				}
			})
		})
	}
}

func TestLateBatchStaysOutOfTheNextTransaction(t *testing.T) {
	atEveryWait(t, func(_ *testing.T, w lateWrite) {
		w.add("t2")
		resume := w.send(w.produceRequest("t2", "aborted"))
		w.finish(false)

		w.add("t2")
		resume()
		w.write("kept", "t2")
		w.finish(true)
		w.c.wantValues([]string{"kept"}, "t2")
	})
}

func TestLateClaimFinishesNoRecordWithTheNextTransaction(t *testing.T) {
	atEveryWait(t, func(t *testing.T, w lateWrite) {
		ctx, owner := frontContext(t), w.c.node(2).Front().As(front.Owner)
		take := func() {
			_, err := owner.Take(ctx, w.group, "t1", front.TakeOptions{MaxRecords: 2, Wait: time.Second})
			frontWant(t, "take", err, nil)
		}
		take() // the queue begins before its records
		frontWant(t, "append", frontAppend(ctx, owner, "t1", make([]front.Record, 2)), nil)
		take()

		claim := func(receipt string) *kmsg.TxnOffsetCommitRequest {
			raw := rawProducer{id: w.id, pid: w.pid, epoch: w.epoch}
			req := raw.stage(api.TxnCommitAdds, w.group, [16]byte{}, 0)
			req.MemberID, req.Generation = share.ClaimMember, 1
			req.Topics[0].Partitions[0].Metadata = &receipt
			return req
		}
		mustClaim := func(receipt string) {
			raw := rawProducer{t: t, c: w.c.node(2).dial()}
			w.insist("the claim of "+receipt, func() int16 { return raw.code(claim(receipt)) })
		}

		// The claim is of version 2 in any case. An EndTxn of version 1 keeps the epoch, so only the guard is left.
		raw := rawProducer{t: t, c: w.coordinator().dial(), id: w.id, pid: w.pid, epoch: w.epoch}
		raw.register(w.group)
		resume := w.send(claim("0:1"))
		w.finish(false)

		mustClaim("1:1")
		resume()
		w.finish(true)
		mustClaim("0:1") // fails for a record that is finished
	})
}
