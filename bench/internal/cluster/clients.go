package cluster

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/localcluster"
)

const (
	sources    = "bench/internal/cluster/"
	confluent  = "2.16.2" // the version of the Python package that brings librdkafka
	pythonPath = sources + "target/" + confluent
)

// clientNames are in the order of startProbes.
var clientNames = []string{"franz-go", "Java", "librdkafka"}

// producer is the part of kgo.Client that a probe uses.
type producer interface {
	Produce(context.Context, *kgo.Record, func(*kgo.Record, error))
}

// startProbes runs a probe with each client until ctx ends; fail is told if one ends before. Java and librdkafka keep
// their default timers, on which it depends whether they ever ask for the new leader. With impatient, all three give
// up on a silent connection as soon as they can.
func startProbes(
	ctx context.Context, fail func(error), c *localcluster.Cluster, partitions int32, impatient bool,
) ([]*probe, error) {
	fetch := `"$0"/libraries.sh && { [ -d $1 ] || python3 -m pip install --quiet --target $1 confluent-kafka==$2; }`
	out, err := exec.CommandContext(ctx, "sh", "-c", fetch, opt.Kafka, pythonPath, confluent).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("fetch the clients: %w: %s", err, out)
	}
	both := []string{topic, "bootstrap.servers=" + strings.Join(c.Addrs(), ","), "enable.idempotence=true",
		"delivery.timeout.ms=900000", "enable.metrics.push=false"}
	java := slices.Concat([]string{"java", "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(opt.Kafka, "target/lib/*"),
		sources + "Probe.java"}, both, []string{"max.block.ms=900000"}) // it drops its metadata if no node responds
	python := slices.Concat([]string{"env", "PYTHONPATH=" + pythonPath, "python3", sources + "probe.py"}, both)
	opts := []kgo.Opt{kgo.MaxBufferedRecords(1 << 20)}
	if impatient {
		java = append(java, "request.timeout.ms=300")
		python = append(python, "socket.timeout.ms=300", "api.version.request.timeout.ms=300")
		opts = append(opts, kgo.ProduceRequestTimeout(100*time.Millisecond), kgo.RequestTimeoutOverhead(200*time.Millisecond))
	}
	franz, err := newProducer(c, opts...)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, franz.Close)
	probes := []*probe{{client: franz, partitions: partitions}}
	for i, command := range [][]string{java, python} {
		client, err := startChild(ctx, fail, filepath.Join(filepath.Dir(c.Nodes[0].Dir), clientNames[i+1]), command)
		if err != nil {
			return nil, err
		}
		probes = append(probes, &probe{client: client, partitions: partitions})
	}
	for _, p := range probes {
		go p.run(ctx)
	}
	return probes, nil
}

// child is a producer in another process, whose arguments are the topic and its settings as NAME=VALUE. It sends a
// record for each line "NUMBER PARTITION", and then prints that number, followed by the error if there is one.
type child struct {
	in      io.Writer
	numbers atomic.Int64
	waiting sync.Map // of func(error), by number
}

func startChild(ctx context.Context, fail func(error), log string, command []string) (*child, error) {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	stderr, err := os.Create(log)
	if err := errors.Join(err, inErr, outErr); err != nil {
		return nil, err
	}
	cmd.Stderr = stderr
	if err := errors.Join(cmd.Start(), stderr.Close()); err != nil {
		return nil, err
	}
	c := &child{in: in}
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			number, failure, _ := strings.Cut(lines.Text(), " ")
			if done, ok := c.waiting.LoadAndDelete(number); ok && failure == "" {
				done.(func(error))(nil)
			} else if ok {
				done.(func(error))(errors.New(failure))
			}
		}
		fail(errors.Join(cmd.Wait(), fmt.Errorf("%s has ended: %s", filepath.Base(log), localcluster.Tail(log))))
	}()
	return c, nil
}

// Produce implements producer.
func (c *child) Produce(_ context.Context, r *kgo.Record, done func(*kgo.Record, error)) {
	number := fmt.Sprint(c.numbers.Add(1))
	c.waiting.Store(number, func(err error) { done(r, err) })
	fmt.Fprintln(c.in, number, r.Partition) // it fails only if the process has ended, which is reported
}
