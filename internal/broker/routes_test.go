package broker

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/testkit/rawclient"
)

// guardedRoutes leaves out the requests that anybody may send. They are listed here, so that a row cannot exempt itself
// from the tests of authorization.
func guardedRoutes() map[int16]route {
	routes := new(Server).newRoutes()
	for _, key := range []kmsg.Key{
		kmsg.SASLHandshake, kmsg.ApiVersions, kmsg.SASLAuthenticate, kmsg.GetTelemetrySubscriptions, kmsg.PushTelemetry,
	} {
		delete(routes, key.Int16())
	}
	return routes
}

func TestEveryRouteIsComplete(t *testing.T) {
	var s Server
	seen := map[kmsg.Key]bool{}
	for _, r := range slices.Concat(s.connRoutes(), s.coordRoutes(), s.adminRoutes()) {
		if r.guard == nil || r.handle == nil || seen[r.key] {
			t.Errorf("%s lacks a guard or a handler, or has two rows", r.key.Name())
		}
		seen[r.key] = true
	}
}

func TestListingsReserveTheirMemory(t *testing.T) {
	bounded := startNode(t).answers.largest
	small := []kmsg.Key{kmsg.ListOffsets, kmsg.DescribeCluster, kmsg.DescribeQuorum}
	for key, r := range guardedRoutes() {
		lists := strings.HasPrefix(r.key.Name(), "List") || strings.Contains(r.key.Name(), "Describe")
		if lists && !slices.Contains(small, r.key) && bounded[key] == nil {
			t.Errorf("the memory of responses to %s has no bound", r.key.Name())
		}
	}
}

// Numbers of the protocol for which kmsg has no names.
const (
	latestOffset, earliestOffset     = -1, -2
	featureUpgrade, featureDowngrade = 1, 2
	endpointBroker                   = 1
	coordinatorShare                 = 2
	groupOperations                  = 1<<3 | 1<<6 | 1<<8 | 1<<10 | 1<<11
)

// sendFirst sends the first request of a connection, and returns when the node has begun to execute it.
func (n *node) sendFirst(client *rawclient.Client, req kmsg.Request) {
	n.t.Helper()
	if err := client.Send(req); err != nil {
		n.t.Fatal(err)
	}
	eventually(n.t, "the start of "+kmsg.NameForKey(req.Key()), func() bool {
		return slices.ContainsFunc(n.open(), func(c *conn) bool {
			return c.remote == client.Conn.LocalAddr().String() && (c.waiting.Load() > 0 || c.slots.head.Load() > 0)
		})
	})
}
