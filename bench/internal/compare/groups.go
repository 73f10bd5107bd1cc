package compare

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/bench/internal/suite"
	"sekali/bench/shape"
	"sekali/internal/localcluster"
	"sekali/internal/testkit/porttest"
)

const (
	groups, groupPartitions, committers = 1000, 10, 16
	groupTopic                          = "groups"
)

// groupLoads are those that `sekali bench` lacks. Each makes some requests and returns their number, which stands for
// that of the records.
var groupLoads = map[string]func(*groupNode, context.Context) (int, error){
	"group-commits": (*groupNode).commitAll,
	"group-scrape":  (*groupNode).scrape,
}

// groupNode is a daemon with many groups, all of which are behind.
type groupNode struct {
	*suite.Brokers
	adminAddr string
	clients   [committers]*kadm.Client
}

// measureGroups is one turn of a load on a new daemon.
func measureGroups(ctx context.Context, program, load string) (r result, err error) {
	addrs, release, err := porttest.Reserve(1)
	if err != nil {
		return r, err
	}
	defer release()

	n := &groupNode{adminAddr: addrs[0]}
	n.Brokers, err = opt.Start(ctx, 1, localcluster.Sekali(program, "sekali.durability="+*durability).WithAdmin(addrs[0]))
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, n.Close()) }()

	for i := range n.clients {
		n.clients[i], err = kadm.NewOptClient(kgo.SeedBrokers(n.Addrs()...), kgo.DisableClientMetrics())
		if err != nil {
			return r, err
		}
		defer n.clients[i].Close()
	}

	if err := n.prepare(ctx); err != nil {
		return r, err
	}
	return n.repeat(ctx, groupLoads[load])
}

// prepare creates the groups. The first scrape makes the daemon read the records that they wait for.
func (n *groupNode) prepare(ctx context.Context) error {
	if err := n.CreateTopic(ctx, groupTopic, groupPartitions, nil); err != nil {
		return err
	}
	fill := shape.Shape{Clients: 1, Records: 1000, Partitions: groupPartitions, Total: 1000}
	if _, err := fill.Run(ctx, n.Cluster, groupTopic, 0); err != nil {
		return err
	}

	_, errCommit := n.commitAll(ctx)
	_, errScrape := n.scrape(ctx)
	time.Sleep(shape.LeadIn)
	return errors.Join(errCommit, errScrape)
}

func (n *groupNode) repeat(ctx context.Context, load func(*groupNode, context.Context) (int, error)) (result, error) {
	var r result
	before, errBefore := suite.CPUSeconds(n.Nodes[0].PID())

	for began := time.Now(); r.Seconds < opt.Turn.Seconds(); r.Seconds = time.Since(began).Seconds() {
		requests, err := load(n, ctx)
		if err != nil {
			return r, err
		}
		r.Records += float64(requests)
	}

	after, errAfter := suite.CPUSeconds(n.Nodes[0].PID())
	r.Server.CPU = after - before
	return r, errors.Join(errBefore, errAfter)
}

// commitAll commits all partitions once for every group.
func (n *groupNode) commitAll(ctx context.Context) (requests int, err error) {
	var offsets kadm.Offsets
	for partition := range int32(groupPartitions) {
		offsets.AddOffset(groupTopic, partition, 1, -1)
	}

	failures := make(chan error)
	for first, client := range n.clients {
		go func() {
			var err error
			for g := first; g < groups && err == nil; g += committers {
				err = client.CommitAllOffsets(ctx, fmt.Sprint("g", g), offsets)
			}
			failures <- err
		}()
	}

	for range n.clients {
		err = errors.Join(err, <-failures)
	}
	return groups, err
}

func (n *groupNode) scrape(ctx context.Context) (requests int, err error) {
	_, err = suite.FromAdmin(ctx, n.adminAddr, "/metrics")
	return 1, err
}
