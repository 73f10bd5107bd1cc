package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"sekali/internal/localcluster"
)

// apacheKafka runs brokers that are controllers too, with default settings and the JVM options of
// kafka-server-start.sh.
func apacheKafka(ctx context.Context, settings []string) (localcluster.Program, error) {
	if out, err := exec.CommandContext(ctx, filepath.Join(*kafka, "libraries.sh")).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("fetch Apache Kafka: %w: %s", err, out)
	}
	classes := filepath.Join(*kafka, "target", "lib", "*")
	return func(c *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		var voters []string
		for _, n := range c.Nodes {
			voters = append(voters, fmt.Sprint(n.ID, "@", n.Peer))
		}
		file, lines := n.Dir+".properties", append([]string{
			"process.roles=broker,controller", fmt.Sprint("node.id=", n.ID), "log.dirs=" + n.Dir,
			"controller.quorum.voters=" + strings.Join(voters, ","), "controller.listener.names=CONTROLLER",
			"listeners=PLAINTEXT://" + n.Addr + ",CONTROLLER://" + n.Peer, "advertised.listeners=PLAINTEXT://" + n.Addr,
		}, settings...)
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
