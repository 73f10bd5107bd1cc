package cases

import (
	"fmt"
	"path"
	"strings"
	"syscall"
	"testing"
	"time"

	"sekali/internal/storage/store"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// F4, for who has to put it right: on a disk without one free block transactions end, settings change, topics and
// records are deleted, and the daemon stops in order and starts again. What only takes room is refused with a reason.
func TestF4FullDiskIsPutRight(t *testing.T) {
	disk := size[int64](24<<20, 64<<20)
	generations(t, options{disk: disk, settings: fewJournals()}, func(t *testing.T, n *node, g generation) {
		l := newLedger(n.rolling("big", 1))
		w, p := n.writer(l), n.rolling("f4", 1)
		n.topic("going", 3)
		// Enough of them that journal and partition need new blocks for their ends.
		var open []*txn
		for i := range 60 {
			x := n.INITFor(g, fmt.Sprint(strings.Repeat("full", 50), i), 900_000)
			if code := x.ADD(p); code != 0 {
				t.Fatalf("AddPartitionsToTxn: code %d", code)
			}
			x.must(p, 1)
			open = append(open, x)
		}
		n.fillUp(w, disk)
		for range 200 {
			_, codes, err := w.burst(1, 4, smallBatch)
			n.must(err)
			if len(codes) == 0 {
				t.Fatal("the disk is not full")
			}
		}
		if lines := strings.Count(n.log(), "no space left"); lines > 100 {
			t.Errorf("clients made the daemon write %d log lines", lines)
		}
		for i, x := range open {
			n.passes("EndTxn", func() int16 { return x.endOnce(i%2 == 0) })
		}
		n.decided(p)
		if got := n.committed(p, 0, 1<<20); len(got) != len(open)/2 {
			t.Errorf("%d records committed, want %d", len(got), len(open)/2)
		}
		if code := n.createOnce("new"); code != codeStorage {
			t.Errorf("CreateTopics on a full disk: code %d", code)
		}
		n.passes("IncrementalAlterConfigs", func() int16 { return n.alterOnce("f4", "retention.ms", "86400000") })
		n.passes("DeleteTopics", func() int16 { return n.deleteTopic("going") })

		w.hangUp()
		n.must(n.leave(0))
		for _, how := range []string{"STOP", "KILL", "STOP"} {
			n.restart(how)
			n.settled("full, "+how, l)
			n.must(n.leave(0))
		}
		n.passes("DeleteRecords", func() int16 { code, _ := n.deleteRecords(l.p, l.high); return code })
		n.until("room for records", func() bool {
			acked, _, err := w.burst(1, 4, smallBatch)
			n.must(err)
			return acked == 1
		})
		n.passes("CreateTopics", func() int16 { return n.createOnce("new") })
		w.hangUp()
	})
}

// fillUp writes until nothing is left of the disk, over several turns of housekeeping.
func (n *node) fillUp(w *writer, disk int64) {
	n.t.Helper()
	n.must(n.leave(disk / 4))
	for range 4 {
		for refused := false; !refused; {
			_, codes, err := w.burst(3, 4, smallBatch)
			n.must(err)
			refused = len(codes) > 0
		}
		n.pass(1100 * time.Millisecond)
		n.must(n.leave(0))
	}
	// Housekeeping lends itself the reserve for moments, and what fills the disk just then has the blocks for good. That
	// is a neighbour's doing, and not looked at here.
	for try := 0; !n.reserveHeld(); try++ {
		if try == 10 {
			n.t.Fatal("the reserve is never whole")
		}
		n.must(n.leave(disk / 4))
		n.pass(2200 * time.Millisecond)
		n.must(n.leave(0))
	}
}

// reserveHeld tells whether the blocks of the reserve are there; a disk in memory has no neighbours.
func (n *node) reserveHeld() bool {
	if !full {
		return true
	}
	var st syscall.Stat_t
	err := syscall.Stat(path.Join(n.dir(), store.ReserveFile), &st)
	return err == nil && st.Blocks*512 >= 2<<20
}

// passes makes a call until it is answered with 0, which the broker may put off but not refuse for good.
func (n *node) passes(what string, call func() int16) {
	n.t.Helper()
	last := int16(0)
	for begin := n.now(); n.now()-begin < 10_000; n.pass(200 * time.Millisecond) {
		codes := make(chan int16, 1)
		go func() {
			defer close(codes)
			codes <- call()
		}()
		for waiting := true; waiting; {
			select {
			case code, ok := <-codes:
				if !ok {
					n.t.FailNow() // said by the call
				}
				if code == 0 {
					return
				}
				last, waiting = code, false
			case <-time.After(5 * time.Millisecond):
				n.pass(20 * time.Millisecond)
			}
		}
	}
	n.t.Fatalf("%s on a full disk: code %d for 10 s", what, last)
}

// createOnce asks for a topic of three partitions and returns the code.
func (n *node) createOnce(name string) int16 {
	n.t.Helper()
	r := kmsg.NewPtrCreateTopicsRequest()
	r.Version, r.TimeoutMillis = 7, 10_000
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, 3, 1
	r.Topics = append(r.Topics, t)
	return ask[*kmsg.CreateTopicsResponse](n, r).Topics[0].ErrorCode
}

// alterOnce changes one setting of a topic and returns the code.
func (n *node) alterOnce(topic, name, value string) int16 {
	n.t.Helper()
	r := kmsg.NewPtrIncrementalAlterConfigsRequest()
	r.Version = 1
	e := kmsg.NewIncrementalAlterConfigsRequestResource()
	e.ResourceType, e.ResourceName = kmsg.ConfigResourceTypeTopic, topic
	s := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	s.Name, s.Value = name, &value
	e.Configs = append(e.Configs, s)
	r.Resources = append(r.Resources, e)
	return ask[*kmsg.IncrementalAlterConfigsResponse](n, r).Resources[0].ErrorCode
}
