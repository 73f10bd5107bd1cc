package main

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"sekali/internal/localcluster"
	"sekali/internal/testkit/porttest"
)

// freePorts finds so many ports that nobody listens on.
func freePorts(n int) ([]string, error) {
	ports, err := porttest.Free(n)
	for i, addr := range ports {
		_, ports[i], _ = strings.Cut(addr, ":")
	}
	return ports, err
}

// process is a broker that this program started. It dies with this program, however that ends.
type process struct {
	*localcluster.Process
	addr string
}

const startLimit = 2 * time.Minute

// kill is kill -9.
func (p *process) kill() { p.Kill() }

// stop is the orderly end, within a minute.
func (p *process) stop() error { return p.Stop(syscall.SIGTERM, time.Minute) }

// groupSettings are those that both brokers are given so that groups can be looked at without waiting.
var groupSettings = []string{"group.initial.rebalance.delay.ms=0", "group.min.session.timeout.ms=500",
	"group.consumer.session.timeout.ms=1500", "group.consumer.heartbeat.interval.ms=300",
	"group.consumer.min.session.timeout.ms=500", "group.consumer.min.heartbeat.interval.ms=100"}

// startDaemon serves dir/name with these settings on a port, and waits for the line that says so.
func startDaemon(binary, dir, name, port string, settings ...string) (*process, error) {
	addr := "127.0.0.1:" + port
	cmd := localcluster.Serve(binary, filepath.Join(dir, name), addr, settings...)
	p, err := localcluster.Launch(cmd, filepath.Join(dir, name+".log"))
	if err != nil {
		return nil, err
	}
	_, err = p.Ready(startLimit)
	return &process{p, addr}, err
}

// java is a Java with Kafka's libraries.
type java struct {
	lib string // directory of the libraries
	dir string // for files
}

// command is a call of one of Kafka's programs. What such a program does is short: the simple compiler and collector
// start fastest.
func (j java) command(ctx context.Context, class string, args ...string) *exec.Cmd {
	flags := []string{"-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xshare:auto",
		"--enable-native-access=ALL-UNNAMED", "--sun-misc-unsafe-memory-access=allow", // or warnings join the output
		"-cp", filepath.Join(j.lib, "*"), class}
	c := exec.CommandContext(ctx, "java", append(flags, args...)...)
	c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	c.WaitDelay = time.Second
	return c
}

const toolLimit = 90 * time.Second // of one run of a tool

// run runs a program to its end and returns all that it printed; an end with another status than 0 is an error.
func (j java) run(ctx context.Context, input, class string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, toolLimit)
	defer cancel()
	c := j.command(ctx, class, args...)
	c.Stdin = strings.NewReader(input)
	out, err := c.CombinedOutput()
	if err != nil {
		return string(out), fmt.Errorf("%s: %w: %s", class, err, out)
	}
	return string(out), nil
}

// kafkaNode is a broker of Apache Kafka with a controller of its own, and its data directory, over all of its lives.
type kafkaNode struct {
	j      java
	name   string // of its files
	data   string // directory
	addr   string
	broker localcluster.KafkaBroker
}

// newKafka formats a directory for a broker.
func (j java) newKafka(ctx context.Context, name string, settings ...string) (*kafkaNode, error) {
	addrs, err := porttest.Free(1)
	if err != nil {
		return nil, err
	}
	k := &kafkaNode{j: j, name: name, data: filepath.Join(j.dir, name+"-data"), addr: addrs[0]}
	k.broker = localcluster.KafkaBroker{Lib: j.lib, JVM: []string{"-Xmx512m", "-XX:+UseSerialGC"},
		Settings: slices.Concat(groupSettings, settings)}
	return k, k.broker.Format(ctx, k.data, k.addr)
}

// start begins a life of the broker.
func (k *kafkaNode) start() (*process, error) {
	p, err := localcluster.Launch(k.broker.Command(k.data), filepath.Join(k.j.dir, k.name+".log"))
	if err != nil {
		return nil, err
	}
	return &process{p, k.addr}, p.Await(startLimit, func() error {
		c, err := net.DialTimeout("tcp", k.addr, time.Second)
		if err != nil {
			return err
		}
		return c.Close()
	})
}

// startKafka starts the broker that the daemon is compared with.
func (j java) startKafka(ctx context.Context) (*process, error) {
	k, err := j.newKafka(ctx, "kafka", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"share.coordinator.state.topic.num.partitions=1")
	if err != nil {
		return nil, err
	}
	return k.start()
}
