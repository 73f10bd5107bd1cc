//go:build linux

package bench

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// BenchmarkConsumerGroupJoins lets 1,000 and 4,000 members join a KIP-848 group over 1,000 partitions, one after the
// other, each waiting for its durable response. "join-ratio" compares the times until the last has joined and must not
// exceed 6; "settle-ratio" compares the times until all partitions are also handed over.
func BenchmarkConsumerGroupJoins(b *testing.B) {
	const partitions, ratioMax = 1000, 6
	d := startDaemon(b)
	d.topic("orders", partitions)
	c := d.dial()
	awaitGroupCoordinator(c)
	var join, settle [2]time.Duration
	for run := 0; b.Loop(); run++ {
		for i, members := range []int{1000, 4000} {
			g := &joiners{c: c, group: fmt.Sprintf("g-%d-%d", members, run)}
			took := timed(func() { g.join(members) })
			join[i] += took
			settle[i] += took + timed(func() { g.settle(partitions) })
		}
	}
	ratio := join[1].Seconds() / join[0].Seconds()
	b.ReportMetric(join[0].Seconds()/float64(b.N), "s/1000-joins")
	b.ReportMetric(join[1].Seconds()/float64(b.N), "s/4000-joins")
	b.ReportMetric(ratio, "join-ratio")
	b.ReportMetric(settle[1].Seconds()/settle[0].Seconds(), "settle-ratio")
	if ratio > ratioMax {
		b.Errorf("4,000 joins took %v, 1,000 took %v: more than %d times as long", join[1], join[0], ratioMax)
	}
}

// awaitGroupCoordinator returns when the offsets topic exists and is loaded.
func awaitGroupCoordinator(c *client) {
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.Version, find.CoordinatorKeys = 4, []string{"g"}
	for call[*kmsg.FindCoordinatorResponse](c, find).Coordinators[0].ErrorCode != 0 ||
		call[*kmsg.ListGroupsResponse](c, kmsg.NewPtrListGroupsRequest()).ErrorCode != 0 {
		time.Sleep(20 * time.Millisecond)
	}
}

// joiners are the members of one group, each represented by its next heartbeat.
type joiners struct {
	c       *client
	group   string
	members []*kmsg.ConsumerGroupHeartbeatRequest
}

func (g *joiners) join(members int) {
	for i := range members {
		r := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		r.Version, r.Group, r.MemberID, r.RebalanceTimeoutMillis = 1, g.group, fmt.Sprintf("member-%015d", i), 300_000
		r.SubscribedTopicNames, r.Topics = []string{"orders"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		g.heartbeat(r)
		g.members = append(g.members, r)
	}
}

// heartbeat sends r, makes it the confirmation of the response, and returns how many partitions the member owns.
func (g *joiners) heartbeat(r *kmsg.ConsumerGroupHeartbeatRequest) (owned int) {
	resp := call[*kmsg.ConsumerGroupHeartbeatResponse](g.c, r)
	must(g.c.b, kerr.ErrorForCode(resp.ErrorCode))
	r.MemberEpoch, r.Topics = resp.MemberEpoch, r.Topics[:0]
	for _, t := range resp.Assignment.Topics { // a heartbeat with all fields set always gets the assignment
		r.Topics = append(r.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
		owned += len(t.Partitions)
	}
	return owned
}

// settle sends heartbeats in rounds until all members have the last epoch and all partitions an owner.
func (g *joiners) settle(partitions int) {
	for {
		owned, behind := 0, false
		for _, r := range g.members {
			owned += g.heartbeat(r)
			behind = behind || int(r.MemberEpoch) < len(g.members)
		}
		if owned == partitions && !behind {
			return
		}
	}
}
