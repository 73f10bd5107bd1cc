package suite

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/bench/shape"
	"sekali/internal/localcluster"
)

// Brokers is a cluster in a directory of its own.
type Brokers struct {
	*localcluster.Cluster
	Home        string
	JavaClients []int // the ids of processes whose JIT compilers count with those of the nodes
}

// Start returns when so many new nodes serve.
func (o *Options) Start(ctx context.Context, nodes int, program localcluster.Program) (*Brokers, error) {
	return StartIn(ctx, o.Dir, nodes, program)
}

// StartIn is Start with the nodes' files below dir.
func StartIn(ctx context.Context, dir string, nodes int, program localcluster.Program) (*Brokers, error) {
	home, err := os.MkdirTemp(dir, "sekali-bench-")
	if err != nil {
		return nil, err
	}
	c, err := localcluster.StartNodes(ctx, home, nodes, program)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(home))
	}
	return &Brokers{Cluster: c, Home: home}, nil
}

// Close kills the nodes and removes their files.
func (b *Brokers) Close() error { return errors.Join(b.Cluster.Close(), os.RemoveAll(b.Home)) }

// TraceFile lists the flush calls of a node that is Traced.
func TraceFile(n *localcluster.Node) string { return n.Dir + ".trace" }

// Traced runs a program under strace, which stops it at flush calls only. With -D the broker stays our child.
// With slow, each call returns 1 ms late.
func Traced(program localcluster.Program, slow bool) localcluster.Program {
	return program.Under(func(n *localcluster.Node) []string {
		strace := []string{"strace", "-D", "-f", "--seccomp-bpf", "-qq", "-o", TraceFile(n),
			"-e", "signal=none", "-e", "trace=" + localcluster.FlushCalls}
		if slow {
			strace = append(strace, "-e", "inject="+localcluster.FlushCalls+":delay_exit=1000")
		}
		return strace
	})
}

// compilers returns the JIT compiler threads of the nodes and their Java clients.
func (b *Brokers) compilers() (all []procfs.ProcStat) {
	pids := slices.Clone(b.JavaClients)
	for _, n := range b.Nodes {
		pids = append(pids, n.PID())
	}

	for _, pid := range pids {
		threads, _ := procfs.AllThreads(pid) // none where there is no /proc
		for _, thread := range threads {
			if stat, err := thread.Stat(); err == nil && strings.Contains(stat.Comm, "CompilerThre") {
				all = append(all, stat)
			}
		}
	}
	return all
}

// CompilerSeconds is the CPU time of the JIT compiler threads so far. While it grows, a JVM is not warm.
func (b *Brokers) CompilerSeconds() (seconds float64) {
	for _, thread := range b.compilers() {
		seconds += thread.CPUTime()
	}
	return seconds
}

// FavourCompilers lets the nodes' JIT compilers run before their other threads, or ends that. Without root it does
// nothing.
func (b *Brokers) FavourCompilers(on bool) {
	nice := 0
	if on {
		nice = -15
	}

	for _, thread := range b.compilers() {
		_ = syscall.Setpriority(syscall.PRIO_PROCESS, thread.PID, nice) // a warm-up only takes longer without it
	}
}

// StartAfterKill kills the first node, and returns the time from its start until it acknowledges a record.
func (b *Brokers) StartAfterKill(ctx context.Context, topic string, partitions int32) (time.Duration, error) {
	if err := b.Nodes[0].Kill(); err != nil {
		return 0, err
	}
	began := time.Now()
	if err := errors.Join(b.Nodes[0].Start(), b.AwaitInSync(ctx)); err != nil {
		return 0, err
	}
	_, err := shape.Shape{Clients: 1, Records: 1, Partitions: partitions, Total: 1}.Run(ctx, b.Cluster, topic, 0)
	return time.Since(began), err
}

// PromptDeletion are the settings with which Kafka removes a deleted topic's files at once, not a minute later.
var PromptDeletion = []string{"log.segment.delete.delay.ms=100", "log.initial.task.delay.ms=1000"}

// DeleteTopics returns when their files are gone.
func (b *Brokers) DeleteTopics(ctx context.Context, topics ...string) error {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(b.Addrs()...))
	if err != nil {
		return err
	}
	defer admin.Close()

	for _, topic := range topics {
		// A busy broker responds late, and the client's repeated request then finds the topic gone.
		if _, err := admin.DeleteTopic(ctx, topic); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return fmt.Errorf("delete %s: %w", topic, err)
		}
		if err := b.AwaitDirectories(ctx, topic, 0); err != nil {
			return err
		}
	}
	return nil
}

// AwaitDirectories returns when all nodes together have so many directories of a topic.
func (b *Brokers) AwaitDirectories(ctx context.Context, topic string, want int) error {
	return b.Await(ctx, func() error {
		if n := len(b.Files(topic + "-*")); n != want {
			return fmt.Errorf("%s has %d directories, not %d", topic, n, want)
		}
		return nil
	})
}

// Files are those that match a pattern in the data directory of any node.
func (b *Brokers) Files(pattern string) (files []string) {
	for _, n := range b.Nodes {
		found, _ := filepath.Glob(filepath.Join(n.Dir, pattern)) // a malformed pattern matches nothing
		files = append(files, found...)
	}
	return files
}

// CPUSeconds is the CPU time of a process so far.
func CPUSeconds(pid int) (float64, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return 0, err
	}
	stat, err := p.Stat()
	return stat.CPUTime(), err
}

// Status is what Linux reports of a process, such as its memory.
func Status(pid int) (procfs.ProcStatus, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return procfs.ProcStatus{}, err
	}
	return p.NewStatus()
}
