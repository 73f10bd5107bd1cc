package sekalitest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/sekalitest"
)

// openDeskWithLongLocks has a queue in which no lock ends during a test.
func openDeskWithLongLocks(t *testing.T, nodes int) *desk {
	const hour = "3600000"
	d := openDesk(t, sekalitest.Nodes(nodes), sekalitest.Set("group.share.max.record.lock.duration.ms", hour))
	d.set("share.record.lock.duration.ms", hour)
	d.set("share.delivery.count.limit", "2")
	return d
}

func TestTheRecordsOfALostResponseReturnAtOnce(t *testing.T) {
	d := openDeskWithLongLocks(t, 1)
	d.put(0, "running", "lost")
	running := d.take("running:1")

	d.Inject(sekalitest.Rule{Request: kmsg.ShareFetch, Times: 3, Do: sekalitest.LoseAnswer})
	d.must(d.db.Release(d.ctx, d.take("lost:4")...))

	// That was its first failure, of the two that the limit allows.
	d.must(d.finish("both", append(running, d.take("lost:5")...)...))
	d.drained("both")
}

func TestTheRecordsOfALostResponseReturnFromANewCoordinator(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint("nodes=", nodes), func(t *testing.T) {
			d := openDeskWithLongLocks(t, nodes)
			for partition := range int32(3) { // whichever leader is asked has a record
				d.put(partition, "a", "a")
			}
			receipts := d.take("a:1")

			killed := d.Inject(sekalitest.Rule{Request: kmsg.ShareFetch, Do: sekalitest.KillAfter})
			restarted := make(chan struct{})
			go func() {
				defer close(restarted)
				killed.Wait()
				d.PowerCut()
				d.Restart()
			}()
			defer func() { <-restarted }()

			for len(receipts) < 6 {
				jobs, err := d.db.Take(d.ctx, "q", "in", sekali.TakeOptions{Wait: 20 * time.Second})
				if len(jobs) == 0 {
					t.Fatalf("only %d of 6 records have come: %v", len(receipts), err)
				}
				receipts = append(receipts, jobs[0].Receipt)
			}

			<-restarted
			d.must(d.finish("all", receipts...)) // no receipt that has arrived has lost its lock
			d.drained("all")
		})
	}
}
