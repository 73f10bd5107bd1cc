package localcluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Kafka runs brokers of Apache Kafka that are controllers too, with these settings and the JVM options of
// kafka-server-start.sh. The script libraries.sh in folder fetches them into its target/lib.
func Kafka(ctx context.Context, folder string, settings ...string) (Program, error) {
	if out, err := exec.CommandContext(ctx, filepath.Join(folder, "libraries.sh")).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("fetch Apache Kafka: %w: %s", err, out)
	}
	classes := filepath.Join(folder, "target", "lib", "*")
	return func(c *Cluster, n *Node) ([]string, error) {
		var voters []string
		for _, n := range c.Nodes {
			voters = append(voters, fmt.Sprint(n.ID, "@", n.Peer))
		}
		file, lines := n.Dir+".properties", append([]string{
			"process.roles=broker,controller", fmt.Sprint("node.id=", n.ID), "log.dirs=" + n.Dir,
			"controller.quorum.voters=" + strings.Join(voters, ","), "controller.listener.names=CONTROLLER",
			"listeners=PLAINTEXT://" + n.Addr + ",CONTROLLER://" + n.Peer, "advertised.listeners=PLAINTEXT://" + n.Addr,
		}, settings...)
		if len(voters) == 1 {
			lines = append(lines, "offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1",
				"transaction.state.log.min.isr=1")
		}
		if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
			return nil, err
		}
		format := exec.CommandContext(ctx, "java", "-XX:TieredStopAtLevel=1", "-cp", classes,
			"kafka.tools.StorageTool", "format", "-t", "c2VrYWxpLWNsdXN0ZXItMQ", "-c", file)
		if out, err := format.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("format node %d: %w: %s", n.ID, err, out)
		}
		return []string{"java", "-server", "-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
			"-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent", "-cp", classes,
			"kafka.Kafka", file}, nil
	}, nil
}
