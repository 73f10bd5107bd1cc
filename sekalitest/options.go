package sekalitest

import (
	"fmt"
	"strings"

	"sekali/internal/broker"
	"sekali/internal/cluster"
)

// Option configures [Start].
type Option func(*options) error

type options struct {
	config broker.Config
	topics []topic
	nodes  int
	onDisk bool
}

type topic struct {
	name       string
	partitions int32
	settings   map[string]string
}

// internalPartitions is enough to put a coordinator on each of three nodes.
const internalPartitions = 3

func newOptions(given []Option) (*options, error) {
	o := &options{config: broker.Defaults(), nodes: 1}
	c := &o.config
	c.Admin = ""
	c.Store.WAL, c.Store.Recycle = false, false // their files would slow the start, and take memory
	c.Groups.InitialDelayMs = 0
	c.OffsetsPartitions, c.TxnPartitions = internalPartitions, internalPartitions

	for _, apply := range given {
		if err := apply(o); err != nil {
			return nil, err
		}
	}
	return o, nil
}

// Topic creates a topic before [Start] returns. Each setting is NAME=VALUE, such as "cleanup.policy=compact". On a
// cluster the topic has the default number of replicas: three, or one for each node if there are fewer.
//
// Kafka clients that ask for it also get topics created on first use.
func Topic(name string, partitions int32, settings ...string) Option {
	return func(o *options) error {
		t := topic{name, partitions, map[string]string{}}
		for _, s := range settings {
			setting, value, ok := strings.Cut(s, "=")
			if !ok {
				return fmt.Errorf("topic %q: the setting %q is not NAME=VALUE", name, s)
			}
			t.settings[setting] = value
		}
		o.topics = append(o.topics, t)
		return nil
	}
}

// Set gives every node a setting, by the name that sekali serve --set takes. Addresses and the data directory cannot be
// set: the package chooses them.
func Set(name, value string) Option {
	return func(o *options) error {
		dir := o.config.Store.Dir
		switch name {
		case "listeners", "advertised.listeners", "sekali.http.listeners":
			return fmt.Errorf("%s cannot be set; use the addresses of Addrs and URL", name)
		}

		if err := o.config.Set(name, value); err != nil {
			return err
		}
		if o.config.Store.Dir != dir {
			return fmt.Errorf("%s cannot be set; use OnDisk for real files", name)
		}
		return nil
	}
}

// Nodes starts n nodes, numbered from 1; the default is a single node. Several form a cluster with real replication and
// elections. Their links and their metadata store are in memory, and that store survives every kill: unlike a real
// cluster, this one elects leaders even while most nodes are down.
func Nodes(n int) Option {
	return func(o *options) error {
		if n < 1 || n > cluster.MembersMax {
			return fmt.Errorf("%d nodes; use 1 to %d", n, cluster.MembersMax)
		}
		o.nodes = n
		return nil
	}
}

// OnDisk keeps the data in the test's temporary directory, with real flushes: for more data than memory holds. It needs
// Linux or macOS, and rules out [Broker.PowerCut].
func OnDisk() Option {
	return func(o *options) error {
		o.onDisk = true
		return nil
	}
}
