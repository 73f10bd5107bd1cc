package queueclients

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/localcluster"
)

var (
	binary   = flag.String("sekali", "", "the daemon")
	jars     = flag.String("jars", "", "the directory of Apache Kafka's jars")
	python   = flag.String("python", "", "the directory that has the Python package confluent_kafka")
	patience = flag.Duration("patience", 8*time.Minute, "after which a test counts as stuck")
)

// The programs in testdata use these names too.
const (
	group   = "billing"
	input   = "orders"
	output  = "invoices"
	letters = "dlq.billing"
)

var smallJVM = []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m"}

// site is a single node or a cluster, with the test that owns it.
type site struct {
	*testing.T
	*localcluster.Cluster
	ctx context.Context
}

func parallel(t *testing.T) {
	if *binary == "" {
		t.Skip("needs the built daemon and stock clients: run make compat-queue")
	}
	t.Parallel()
}

func start(t *testing.T, nodes int, program localcluster.Program) site {
	ctx, cancel := context.WithTimeout(t.Context(), *patience)
	t.Cleanup(cancel)
	c, err := localcluster.StartNodes(ctx, t.TempDir(), nodes, program)
	s := site{t, c, ctx}
	s.ok(err)
	t.Cleanup(func() {
		if t.Failed() {
			for _, n := range c.Nodes {
				t.Log(n.Tail())
			}
		}
		s.ok(c.Close())
	})
	return s
}

func (s site) ok(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s site) bootstrap() string { return strings.Join(s.Addrs(), ",") }

func (s site) connect() *sekali.DB {
	db, err := sekali.Connect(s.ctx, s.Addrs(), sekali.ConnectOptions{})
	s.ok(err)
	s.Cleanup(func() { _ = db.Close() }) // the nodes may be gone
	return db
}

func (s site) command(name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.ctx, name, args...)
	cmd.Env = localcluster.Environ()
	return cmd
}

func (s site) java(args ...string) *exec.Cmd {
	return s.command("java", slices.Concat(smallJVM, []string{"-cp", filepath.Join(*jars, "*")}, args)...)
}

// run returns the standard output of a command that must succeed.
func (s site) run(cmd *exec.Cmd) string {
	s.Helper()
	var complaints strings.Builder
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		s.Fatalf("%v: %v\n%s%s", cmd, err, out, &complaints)
	}
	return string(out)
}

// awaitLag waits until so many offsets of the queue are unfinished.
func (s site) awaitLag(want int64) {
	s.Helper()
	s.ok(s.Await(s.ctx, func() error {
		n, err := s.Coordinator(s.ctx, group)
		if err != nil {
			return err
		}
		resp, err := localcluster.Request[*kmsg.DescribeShareGroupOffsetsResponse](s.ctx, n,
			&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}})
		if err != nil || len(resp.Groups[0].Topics) == 0 {
			return errors.Join(err, errors.New("the queue shows no topic"))
		}
		lag, known := int64(0), true
		for _, p := range resp.Groups[0].Topics[0].Partitions {
			lag, known = lag+p.Lag, known && p.ErrorCode == 0 && p.Lag >= 0
		}
		if !known || lag != want {
			return fmt.Errorf("the lag is not %d: %+v", want, resp.Groups)
		}
		return nil
	}))
}
