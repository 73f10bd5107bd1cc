package group

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share"
)

// byName makes a claim that of a stock client.
func byName(in *CommitIn) { in.TPs[0].ID, in.Incarnations = [16]byte{}, nil }

func (w *queueWorld) recreateTopic() {
	w.t.Helper()
	w.topics.set("orders", w.part.ID[0], -1)
	err := errors.New("no response")
	if w.m.DropTopics(0, []TP{TP(w.part.TP)}, func(e error) { err = e }); err != nil {
		w.t.Fatal(err)
	}
	w.part.ID[0]++
	w.topics.set("orders", w.part.ID[0], 1)
}

func TestQueueOldReceiptFinishesNoOtherRecord(t *testing.T) {
	for name, replace := range map[string]func(*queueWorld){
		"while locked":  (*queueWorld).recreateTopic,
		"twice":         func(w *queueWorld) { w.recreateTopic(); w.take(0, ""); w.recreateTopic() },
		"log truncated": func(w *queueWorld) { w.part.LeaderEpoch, w.epochEnd = 1, 0 },
		"between resets": func(w *queueWorld) {
			w.reset(0).want(w.t, "reset", nil)
			w.recreateTopic()
			w.reset(0).want(w.t, "reset", nil)
		},
		"given up": func(w *queueWorld) {
			w.advance(time.Minute)
			w.advance(time.Second)
			w.failover()
			w.recreateTopic()
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newQueueWorld(t)
			w.session, w.set.DeliveryLimit, w.set.LimitChosen = true, 2, true
			w.take(1, "0:1")
			w.advance(time.Minute)
			w.take(1, "0:2")
			replace(w)
			for count := 1; count <= 2; count++ {
				receipts := fmt.Sprint("0-1:", count)
				w.take(2, receipts)
				w.failover()
				w.claim(1, fmt.Sprint("0:", count), byName).want(t, "the old worker", kerr.IllegalGeneration)
				w.claim(2, receipts, byName).want(t, "the new worker", kerr.IllegalGeneration)
				w.ack(share.Release, receipts).want(t, "release", nil)
			}
			w.take(3, "0-1:3,2:1")
			w.claim(2, "0-1:3,2:1", byName).want(t, "receipts that nobody else has", nil)
			w.mark(2, false)()
			w.take(1, "0:4") // the second of its two deliveries that count
			w.ack(share.Release, "0:4").want(t, "release", nil)
			w.take(1, "2:2")
		})
	}
}

func TestQueueClaimsPassInANewTopic(t *testing.T) {
	w := newQueueWorld(t)
	w.session = true
	w.take(1, "0:1")
	w.ack(share.Accept, "0:1").want(t, "accept", nil)
	w.recreateTopic()
	w.take(2, "0-1:1")
	w.claim(1, "0:1", byName).want(t, "all earlier deliveries were finished", nil)
	w.mark(1, true)()
	w.recreateTopic()
	w.take(2, "0-1:1")
	w.claim(1, "1:1").want(t, "with an incarnation", nil)
}

func TestQueueRemembersAFullDiskAcrossALoad(t *testing.T) {
	w := newQueueWorld(t)
	w.set.DeliveryLimit, w.set.LimitChosen = 1, true
	w.take(1, "0:1")
	w.set.DiskFull = true
	w.take(0, "")
	w.advance(time.Second)
	w.set.DiskFull = false
	w.failover()
	w.ack(share.Release, "0:1").want(t, "release", nil)
	w.take(1, "0:2")
}
