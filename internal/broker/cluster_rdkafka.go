package broker

import (
	"sekali/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// keptBrokers are the nodes that a Metadata response lists although they are down.
//
// librdkafka 2.10 and later discards a broker that a response omits, but keeps it in its cache of group coordinators;
// send_offsets_to_transaction then waits for that broker for ever. While the broker is listed, it looks the coordinator
// up again. Producers name their topics, so tools that request all topics or none still see which nodes are live. Other
// clients are not told of these nodes, because some would send their next request to one.
//
// An admin client that names a topic sends the same requests as a producer, so it learns of these nodes too, and its
// listing of groups waits for them. That wait has a timeout and returns every group, so it is the smaller harm.
func (p *picture) keptBrokers(c *conn, req *kmsg.MetadataRequest) (kept []wire.Endpoint) {
	if len(req.Topics) == 0 || !c.librdkafka.Load() {
		return nil
	}
	for _, n := range p.view.Nodes() {
		if e, ok := endpointOf(n, c.lis); ok && !p.lists(n.ID) {
			kept = append(kept, e)
		}
	}
	return kept
}
