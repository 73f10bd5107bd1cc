package broker

import (
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"

	"sekali/internal/cluster"
)

// clashes finds live nodes that advertise an address of this one. Clients reach only one of them.
type clashes struct {
	compared sync.Map // node id -> its epoch and this node's
}

// report logs each clash once for every start of either node.
func (c *clashes) report(log *slog.Logger, v *cluster.View, id int32) {
	if !v.Live(id) {
		return
	}

	self := v.Node(id)
	for _, other := range v.Nodes() {
		if other.ID == id || !other.Live {
			continue
		}

		// Each pair of starts is compared only once.
		epochs := [2]int64{other.Epoch, self.Epoch}
		if old, _ := c.compared.Swap(other.ID, epochs); old == epochs {
			continue
		}

		for _, ours := range self.Listeners {
			for _, theirs := range other.Listeners {
				// A node with several listeners may keep one on loopback for the tools on its machine.
				local := len(self.Listeners) > 1 && isLoopback(ours.Host)
				if !local && ours.Port == theirs.Port && strings.EqualFold(ours.Host, theirs.Host) {
					log.Error("another node advertises the same address, so clients cannot reach the partitions of both",
						"node", other.ID, "listener", ours.Name, "address", net.JoinHostPort(ours.Host, strconv.Itoa(int(ours.Port))),
						"help", "give each node its own --advertise (advertised.listeners)")
				}
			}
		}
	}
}
