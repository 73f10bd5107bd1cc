package shareapi_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/broker"
	"sekali/internal/testkit"
	"sekali/internal/testkit/bubble"
	"sekali/internal/testkit/memnet"
	"sekali/internal/vfs"
	"sekali/sekalitest"
)

func TestReceiptsOutliveTheCoordinator(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, sekalitest.Nodes(3))
		s.put(0, 4)
		w := s.worker("a")
		s.expect(w.fetch(2), "0-1:1")
		s.await("start 0 lag 4", s.progress)
		s.Kill(int(s.coordinator()))
		s.await("", func() string { return w.ack(span(0, 1, accept)) })
		s.expect(w.fetch(9), "2-3:1")
	})
}

func TestANewLeaderDeliversWhatSessionsHeld(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, sekalitest.Nodes(3))
		s.put(0, 2)
		w, next := s.worker("a"), s.leader%3+1
		s.expect(w.fetch(2)+w.ack(span(0, 0, accept)), "0-1:1")
		parked := w.begin(w.request(1, longWait))
		_, err := s.admin().AlterPartitionAssignments(t.Context(),
			kadm.AlterPartitionAssignmentsReq{"t": {0: {next, next%3 + 1}}})
		s.must(err)
		s.expect(parked(), "NOT_LEADER_FOR_PARTITION")
		testkit.Eventually(t, "a hint at the leader", func() bool {
			w.poll()
			return w.last.Topics[0].Partitions[0].CurrentLeader.LeaderID == next && len(w.last.NodeEndpoints) == 1
		})
		s.leader = next
		s.await("1-1:2", func() string { return s.worker("b").fetch(2) })
	})
}

func TestAClusterNeedsItsFeatureLevel(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, sekalitest.Nodes(3), sekalitest.Set("sekali.cluster.level.max", "3"))
		w := s.worker("a")
		s.expect(name(s.heartbeat("a", 0, "t").ErrorCode), "UNSUPPORTED_VERSION")
		if s.expect(w.poll(), "UNSUPPORTED_VERSION"); !strings.Contains(*w.last.ErrorMessage, "upgrade every node") {
			t.Error(*w.last.ErrorMessage)
		}
	})
}

func TestFranzGoWorkersShareAPartition(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const records = 300
		s := start(t, sekalitest.Nodes(3))
		s.put(0, slices.Repeat([]int{10}, records/10)...)
		ctx, cancel := context.WithCancel(t.Context())
		var workers sync.WaitGroup
		defer workers.Wait()
		defer cancel()
		var accepted sync.Map
		for range 3 {
			c := s.client(kgo.ShareGroup("g"), kgo.ConsumeTopics("t"), kgo.ShareMaxRecords(7), kgo.ShareMaxRecordsStrict(),
				kgo.FetchMaxWait(20*time.Millisecond))
			workers.Go(func() {
				for ctx.Err() == nil {
					c.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
						if r.Offset%5 == 0 && r.DeliveryCount() == 1 {
							r.Ack(kgo.AckRelease)
						} else if _, twice := accepted.LoadOrStore(r.Offset, true); twice {
							t.Errorf("offset %d came again", r.Offset)
						}
					})
				}
			})
		}
		s.await("start 300 lag 0", s.progress)
		for offset := range int64(records) {
			if _, ok := accepted.Load(offset); !ok {
				t.Errorf("offset %d was skipped", offset)
			}
		}
	})
}

// serve starts a node on a disk that the test controls.
func serve(t *testing.T, disk vfs.FS) (addrs []string, stop func()) {
	c := broker.Defaults()
	c.Listeners = []broker.Listener{{Name: "PLAINTEXT", Addr: "127.0.0.1:0", Ln: memnet.Listen()}}
	c.Admin, c.Log, c.Store.FS, c.Store.Dir = "", slog.New(slog.DiscardHandler), disk, "/data"
	c.OffsetsPartitions, c.TxnPartitions = 1, 1
	server, err := broker.Open(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	served := server.Start()
	stop = sync.OnceFunc(func() {
		if err := errors.Join(server.Shutdown(context.Background()), <-served); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return []string{server.Addrs()[0].String()}, stop
}

func TestAStopGivesUpNoRecord(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		disk := vfs.NewMem()
		addrs, stop := serve(t, disk)
		s := attach(t, addrs, memnet.Dial)
		s.configure("share.delivery.count.limit", "2")
		s.put(0, 1)
		w := s.worker("a")
		s.expect(w.fetch(1)+" "+w.fetch(1, span(0, 0, release)), "0-0:1 0-0:2")
		w.begin(w.request(1, longWait))
		stop()
		s.addrs, _ = serve(t, disk)
		s.expect(s.worker("a").poll(), "0-0:3")
	})
}

// While the journal cannot grow, a fetch is empty and uses up no delivery.
func TestAFullDisk(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		disk := vfs.NewMem()
		addrs, _ := serve(t, disk)
		s := attach(t, addrs, memnet.Dial)
		s.put(0, slices.Repeat([]int{20}, 100)...)
		w, next := s.worker("a"), 1
		s.expect(w.fetch(1), "0-0:1")
		disk.SetCapacity(4096)
		for got := "-"; got != ""; next++ {
			if got = w.begin(w.request(1, 0))(); got != "" {
				s.expect(got, fmt.Sprintf("%d-%[1]d:1", next))
			}
		}
		for range 10 {
			s.expect(w.poll(), "")
		}
		disk.SetCapacity(1 << 40)
		s.expect(w.fetch(1, span(0, 0, accept)), fmt.Sprintf("%d-%[1]d:1", next-1))
	})
}

func TestClientsThatCloseDropNoRecord(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		s.configure("share.delivery.count.limit", "2")
		s.put(0, 2)
		for count := 1; count < 5; count++ {
			w := s.worker(fmt.Sprint(count))
			s.expect(w.poll(), fmt.Sprint("0-1:", count))
			w.epoch = -1
			s.expect(w.ack(span(0, 0, release)), "")
		}
	})
}
