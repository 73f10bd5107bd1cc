package localcluster

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"sekali/internal/testkit/porttest"
)

// Kafka runs brokers of Apache Kafka that are controllers too, with these settings and the JVM options of
// kafka-server-start.sh. The script libraries.sh in folder fetches them into its target/lib.
func Kafka(ctx context.Context, folder string, settings ...string) (Program, error) {
	if out, err := exec.CommandContext(ctx, filepath.Join(folder, "libraries.sh")).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("fetch Apache Kafka: %w: %s", err, out)
	}
	return KafkaBroker{Lib: filepath.Join(folder, "target", "lib"), Settings: settings}.Program(ctx), nil
}

// KafkaBroker says how a broker of Apache Kafka runs.
type KafkaBroker struct {
	Lib       string   // the directory of its jars
	JVM       []string // nil: the options of kafka-server-start.sh
	FormatJVM []string // more options for the JVM that formats its directory
	Settings  []string
}

// Program formats each node's directory, and runs a broker there that is a controller too.
func (k KafkaBroker) Program(ctx context.Context) Program {
	return func(c *Cluster, n *Node) ([]string, error) {
		return k.Command(n.Dir).Args, k.format(ctx, n, c.Nodes)
	}
}

// Format prepares dir, and a file of settings beside it, for a single broker on addr.
func (k KafkaBroker) Format(ctx context.Context, dir, addr string) error {
	controller, err := porttest.Free(1)
	if err != nil {
		return err
	}
	n := &Node{ID: 1, Addr: addr, Peer: controller[0], Dir: dir}
	return k.format(ctx, n, []*Node{n})
}

func (k KafkaBroker) format(ctx context.Context, n *Node, all []*Node) error {
	var voters []string
	for _, n := range all {
		voters = append(voters, fmt.Sprint(n.ID, "@", n.Peer))
	}

	file := n.Dir + ".properties"
	lines := []string{
		"process.roles=broker,controller", fmt.Sprint("node.id=", n.ID), "log.dirs=" + n.Dir,
		"controller.quorum.voters=" + strings.Join(voters, ","), "controller.listener.names=CONTROLLER",
	}

	listeners, protocols := "PLAINTEXT://"+n.Addr, "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"
	if n.linked { // the brokers cannot reach each other's client ports
		at := netip.MustParseAddrPort(n.Peer)
		listeners += ",PEERS://" + netip.AddrPortFrom(at.Addr(), at.Port()+1).String()
		protocols += ",PEERS:PLAINTEXT"
		lines = append(lines, "inter.broker.listener.name=PEERS")
	}
	lines = append(lines, "listeners="+listeners+",CONTROLLER://"+n.Peer, "advertised.listeners="+listeners,
		"listener.security.protocol.map="+protocols)
	if len(voters) == 1 {
		lines = append(lines, "offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1",
			"transaction.state.log.min.isr=1", "share.coordinator.state.topic.replication.factor=1",
			"share.coordinator.state.topic.min.isr=1")
	}

	if err := os.WriteFile(file, []byte(strings.Join(append(lines, k.Settings...), "\n")+"\n"), 0o600); err != nil {
		return err
	}

	format := exec.CommandContext(ctx, "java", "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(k.Lib, "*"),
		"kafka.tools.StorageTool", "format", "-t", "c2VrYWxpLWNvbXBhdC0xMg", "-c", file)
	format.Args = slices.Insert(format.Args, 1, k.FormatJVM...)
	if out, err := format.CombinedOutput(); err != nil {
		return fmt.Errorf("format node %d: %w: %s", n.ID, err, out)
	}
	return nil
}

// Command serves a directory that has been formatted.
func (k KafkaBroker) Command(dir string) *exec.Cmd {
	if k.JVM == nil {
		k.JVM = []string{"-server", "-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
			"-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent",
			"-XX:-UseDynamicNumberOfCompilerThreads"} // the CPU time of a compiler that has ended could not be told apart
	}
	broker := []string{"-cp", filepath.Join(k.Lib, "*"), "kafka.Kafka", dir + ".properties"}
	return exec.Command("java", slices.Concat(k.JVM, broker)...)
}
