package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"sekali/internal/cli/config"
	"sekali/internal/cluster/peer"
	"sekali/internal/testkit/porttest"
)

// The variables of the second of three brokers, as each image is usually given them.
const (
	twoListeners = `KAFKA_ADVERTISED_LISTENERS=INSIDE://b:19092,OUTSIDE://localhost:39092
		KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT
		KAFKA_INTER_BROKER_LISTENER_NAME=INSIDE `
	oneCopy     = "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1 KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1 "
	threeVoters = "KAFKA_CONTROLLER_QUORUM_VOTERS=3@c:9093,1@a:9093,2@b:9093 "
	apacheImage = twoListeners + oneCopy + `KAFKA_NODE_ID=2 KAFKA_PROCESS_ROLES=broker,controller CLUSTER_ID=x
		KAFKA_LISTENERS=INSIDE://:19092,CONTROLLER://:9093,OUTSIDE://:9092 KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER `
	confluentExtras = "KAFKA_JMX_PORT=9101 KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE=false KAFKA_LOG4J_ROOT_LOGLEVEL=WARN "
	zooKeeperImage  = twoListeners + confluentExtras + "KAFKA_BROKER_ID=2 KAFKA_ZOOKEEPER_CONNECT=zk:2181 "
	bitnamiImage    = `KAFKA_CFG_NODE_ID=1 KAFKA_BROKER_ID=1 KAFKA_CFG_PROCESS_ROLES=controller,broker
		KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@a:9093,1@b:9093,2@c:9093 KAFKA_KRAFT_CLUSTER_ID=x KAFKA_ENABLE_KRAFT=yes
		KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093 KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://:9092
		KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER KAFKA_CFG_OFFSETS_TOPIC_REPLICATION_FACTOR=3
		KAFKA_CFG_TRANSACTION_STATE_LOG_MIN_ISR=2 `
)

func TestSettingsOfKafkasImages(t *testing.T) {
	const (
		forms, alone = "a:9093,b:9093,c:9093", ""
		filled       = "--cluster a:9192,b:9192,c:9192 --node 2\n"
		fromZero     = "--cluster 0@a:9192,1@b:9192,2@c:9192 --node 1\n"
		blank        = "--cluster HOST1,HOST2,HOST3 --node N"
		voters       = apacheImage + "KAFKA_CONTROLLER_QUORUM_VOTERS="
		dynamic      = apacheImage + "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS="
		firstBroker  = zooKeeperImage + "KAFKA_BROKER_ID=1 "
	)
	for name, c := range map[string]struct{ env, want string }{
		"apache":             {apacheImage + threeVoters, forms},
		"confluent":          {apacheImage + threeVoters + confluentExtras + "KAFKA_BROKER_ID=2", forms},
		"bitnami":            {bitnamiImage, forms},
		"no secret":          {bitnamiImage + "SEKALI_CLUSTER_SECRET=", fromZero + "Make a secret"},
		"next port taken":    {bitnamiImage + "KAFKA_CFG_LISTENERS=PLAINTEXT://:9094,CONTROLLER://:9093", fromZero},
		"ids with a gap":     {voters + "0@a:9093,2@b:9093,4@c:9093", forms},
		"adjacent ports":     {voters + "1@h:7001,2@h:7002,3@h:7003", "--cluster h:9192,h:9194,h:9196 --node 2"},
		"two voters":         {voters + "1@a:9093,2@b:9093", blank},
		"another's voter":    {voters + "1@a:9093", blank},
		"its own voter":      {voters + "2@b:9093", alone},
		"malformed voters":   {voters + "1@a:9093;2@b:9093;3@c:9093", blank},
		"an id twice":        {voters + "1@a:9093,2@b:9093,2@c:9093", blank},
		"isolated":           {apacheImage + threeVoters + "KAFKA_PROCESS_ROLES=broker KAFKA_NODE_ID=5", blank},
		"dynamic quorum":     {dynamic + "b:9093,c:9093,a:9093", filled},
		"joins a quorum":     {dynamic + "a:9093", blank},
		"its own quorum":     {dynamic + "b:9093", alone},
		"ZooKeeper":          {zooKeeperImage + oneCopy + "KAFKA_BROKER_ID=102", blank},
		"its first broker":   {firstBroker, blank},
		"three ZooKeepers":   {firstBroker + oneCopy + "KAFKA_ZOOKEEPER_CONNECT=x,y,z/kafka", blank},
		"its only broker":    {firstBroker + oneCopy, alone},
		"only a factor":      {twoListeners + "SEKALI_DEFAULT_REPLICATION_FACTOR=3", blank},
		"only a minimum":     {twoListeners + "KAFKA_MIN_INSYNC_REPLICAS=2", blank},
		"topics with copies": {firstBroker + "KAFKA_CREATE_TOPICS=a:1:1,b:1:3", blank},
		"topics without":     {firstBroker + "KAFKA_CREATE_TOPICS=a:1:1,b:3:1", alone},
		"an id by command":   {firstBroker + oneCopy + "BROKER_ID_COMMAND=hostname", blank},
		"one node on demand": {bitnamiImage + "SEKALI_SINGLE_NODE=true", alone},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(config.ClusterSecretVariable, peer.NewSecret())
			for word := range strings.FieldsSeq(c.env) {
				variable, value, _ := strings.Cut(word, "=")
				t.Setenv(variable, value)
			}
			serve := serveCmd{Data: t.TempDir(), KafkaEnv: true}
			conf, err := serve.config()
			if strings.HasPrefix(c.want, "--") {
				if err == nil || !strings.Contains(err.Error(), c.want) {
					t.Fatalf("want a stop with %q: %v", c.want, err)
				}
				c.want = "a:9192,b:9192,c:9192"
				serve.ClusterFlags = clusterFlags{Cluster: &c.want, Node: new("2")}
				conf, err = serve.config()
			}
			ok(t, err)
			cluster, err := serve.ClusterFlags.clusterConfig(conf)
			ok(t, err)
			id := int32(2)
			if name == "bitnami" {
				id = 1
			}
			if (cluster == nil) != (c.want == alone) || cluster != nil &&
				(strings.Join(cluster.Nodes, ",") != c.want || cluster.NodeID != id || cluster.FromZero != (id == 1) ||
					conf.Get("broker.id") != "-1") {
				t.Errorf("want node %d of %q: %+v", id, c.want, cluster)
			}
		})
	}
}

func TestDirectoriesOfSeveralBrokers(t *testing.T) {
	var nodes []*clusterNode
	for i, addr := range porttest.Peers(t, 2) {
		n, id := &clusterNode{t: t, dir: t.TempDir(), addr: addr}, fmt.Sprintf("node.id=%d\n", i+1)
		ok(t, os.WriteFile(filepath.Join(n.dir, "meta.properties"),
			[]byte("version=1\ncluster.id=AAAAAAAAAAAAAAAAAAAAAQ\n"+id), 0o600))
		n.words = []string{"serve", "--data", n.dir, "--listen", addr, "--admin", "none", "--config",
			savedFile(t, id+"controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093")}
		code, _, errs := command("", n.words...)
		if files, _ := os.ReadDir(n.dir); code != exitFailed || len(files) != 1 || !strings.Contains(errs, "\n  --single") {
			t.Fatalf("status %d, files %v: %s", code, files, errs)
		}
		n.env = []string{"SEKALI_SINGLE_NODE=true"}
		n.start()
		n.says("is ready")
		nodes = append(nodes, n)
	}
	nodes[0].signal(syscall.SIGTERM)
	nodes[0].env = nil
	nodes[0].start()
	nodes[0].says("is ready")
	nodes[0].says("keeps one copy of each record")
	for _, other := range []string{nodes[1].addr, withDaemon(t).d.addr} {
		code, out, errs := command("", "cluster", "status", "--wait", "1h", "-b", nodes[0].addr+","+other)
		if code == exitOK || out != "" || !strings.Contains(errs, "different clusters") {
			t.Errorf("status %d: %s%s", code, out, errs)
		}
	}
}
