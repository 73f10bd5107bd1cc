package settings

import (
	"cmp"
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// joinSettings are the rows of serverSettings by which `sekali serve` fills Config.Cluster. The server only
// keeps and reports them.
func joinSettings() []Setting {
	return []Setting{
		kept("sekali.cluster.nodes", "", kmsg.ConfigTypeList,
			"All nodes of the cluster as HOST[:PEER_PORT],..., the same on each; node.id is the position. "+
				"The list is needed only to create the cluster, since the data directory remembers it."),
		kept("sekali.cluster.join", "", kmsg.ConfigTypeList,
			"A node with an empty data directory joins the running cluster of these nodes, given as "+
				"HOST[:PEER_PORT],..."),
		kept("sekali.cluster.peer", "", kmsg.ConfigTypeString,
			"With sekali.cluster.join: HOST[:PEER_PORT] at which the other nodes reach this one."),
		kept("sekali.cluster.secret.file", "", kmsg.ConfigTypeString,
			"File with the secret that the nodes of a cluster share, in place of SEKALI_CLUSTER_SECRET."),
		keptBool("sekali.single.node",
			"Start a new or imported directory as a single node, although Kafka's settings ask for several."),
		keptNumber("sekali.cluster.etcd.heartbeat.ms", 50, 1, 10_000, "How often etcd's leader sends a heartbeat."),
		keptNumber("sekali.cluster.etcd.election.ms", 500, 5, 50_000,
			"The election timeout of etcd, which must be at least five heartbeats. An election starts after one to "+
				"two timeouts without a leader."),
		keptNumber("sekali.cluster.etcd.quota.bytes", 256<<20, 1, 8<<30,
			"With this much metadata, new topics, partitions, users and ACLs are rejected."),
	}
}

// kept is a setting without a field in Config.
func kept(name, byDefault string, kind kmsg.ConfigType, doc string) Setting {
	return Setting{Name: name, Type: kind, Doc: doc,
		get: func(c *Config) string { return cmp.Or(c.given[name].stored, byDefault) },
		set: func(c *Config, v string) error {
			v = strings.TrimSpace(v)
			c.given = with(c.given, name, given{text: v, stored: v})
			return nil
		}}
}

func keptBool(name, doc string) Setting {
	s := kept(name, "false", kmsg.ConfigTypeBoolean, doc)
	keep := s.set
	s.set = func(c *Config, v string) error {
		v = strings.ToLower(strings.TrimSpace(v))
		if v != "true" && v != "false" {
			return errors.New("neither true nor false")
		}
		return keep(c, v)
	}
	return s
}

func keptNumber(name string, byDefault, least, most int64, doc string) Setting {
	s := kept(name, strconv.FormatInt(byDefault, 10), kmsg.ConfigTypeInt, doc)
	if most > math.MaxInt32 {
		s.Type = kmsg.ConfigTypeLong
	}
	keep := s.set
	s.set = func(c *Config, v string) error {
		n, err := ParseBetween(v, least, most)
		if err != nil {
			return err
		}
		return keep(c, strconv.FormatInt(n, 10))
	}
	return s
}

// initialUserSettings are read at the start. The server only keeps and reports them.
func initialUserSettings() []Setting {
	return []Setting{
		kept("sekali.initial.user", "", kmsg.ConfigTypeString, "A user to create at the start if no user exists."),
		kept("sekali.initial.password.file", "", kmsg.ConfigTypeString,
			"File whose first line is the password of sekali.initial.user; read only if no user exists."),
		kept("sekali.initial.topics", "", kmsg.ConfigTypeString, "Topics that a single node creates at each start if "+
			"they are missing, as NAME:PARTITIONS:REPLICAS[:POLICY] with spaces between them."),
		kept("sekali.image.kafka.log.dir", "", kmsg.ConfigTypeString,
			"Only the settings file of the container image sets this. A new node then reads the KAFKA_* variables "+
				"without --kafka-env, and keeps its data here if they name no directory."),
	}
}
