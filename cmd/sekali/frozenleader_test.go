package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"sekali"
	"sekali/internal/testkit"
	"sekali/internal/testkit/slow"
	"sekali/sekalitest"
)

var frozenProgram = flag.String("frozen-program", "", "the sekali whose commands are to outlive a frozen leader")

// flow is one client that moves numbered records, which their keys spread over three partitions.
type flow struct {
	name    string
	send    func(numbers []string) error
	finish  func() error // ends the input, where that is needed
	arrived func() []string
}

// flowSite is a cluster of daemons, beside a broker for the mirror.
type flowSite struct {
	t     *testing.T
	addrs []string
	live  *clusterNode // is not frozen
	other *sekalitest.Broker
}

// With -v it prints the time from the freeze until each client's next records could be read.
func TestClientsOutliveAFrozenLeader(t *testing.T) {
	slow.Sweep(t)
	for name, flows := range map[string]func(*flowSite) []flow{
		"commands": (*flowSite).commands, "api": (*flowSite).goAPI,
		"source": (*flowSite).mirrorSource, "target": (*flowSite).mirrorTarget,
	} {
		t.Run(name, func(t *testing.T) {
			a, b, c := tunedCluster(t)
			site := &flowSite{t, []string{a.addr, b.addr, c.addr}, b, sekalitest.Start(t)}
			site.freezeUnder(a, flows(site))
		})
	}
}

func (s *flowSite) freezeUnder(node *clusterNode, flows []flow) {
	const half = 30
	var numbers []string
	for i := range 2 * half {
		numbers = append(numbers, strconv.Itoa(100+i))
	}
	for _, f := range flows {
		ok(s.t, f.send(numbers[:half]))
		ok(s.t, f.await(half))
	}

	node.freeze()
	frozen := time.Now()
	var running sync.WaitGroup
	for _, f := range flows {
		running.Go(func() {
			err := f.send(numbers[half:])
			if err == nil && f.finish != nil {
				err = f.finish()
			}
			if err == nil {
				err = f.await(len(numbers))
			}

			s.t.Logf("%s: %.1f s", f.name, time.Since(frozen).Seconds())
			if err != nil {
				s.t.Errorf("%s: %v", f.name, err)
			}
		})
	}
	running.Wait()
	if s.t.Failed() {
		return
	}

	// The node wakes up to the requests that were given up, and must store none of them.
	ok(s.t, node.cmd.Process.Signal(syscall.SIGCONT))
	s.live.run("", "cluster", "status", "--wait", "2m")
	for _, f := range flows {
		if got := slices.Sorted(slices.Values(f.arrived())); !slices.Equal(got, numbers) {
			s.t.Errorf("%s: not each record once: %v", f.name, got)
		}
	}
}

func (f flow) await(records int) error {
	for hung := time.Now().Add(2 * time.Minute); len(f.arrived()) < records; time.Sleep(100 * time.Millisecond) {
		if time.Now().After(hung) {
			return fmt.Errorf("%s moved only %v", f.name, f.arrived())
		}
	}
	return nil
}

func (s *flowSite) commands() []flow {
	producer := func(topic, flags string) flow {
		s.writer(s.addrs, topic)
		cmd, in, out := s.start("produce -K : "+topic+flags, s.addrs)
		send := func(numbers []string) error {
			var lines string
			for _, n := range numbers {
				lines += n + ":" + n + "\n"
			}
			_, err := io.WriteString(in, lines)
			return err
		}
		finish := func() error {
			if err := cmp.Or(in.Close(), cmd.Wait()); err != nil {
				return fmt.Errorf("%w: %s%s", err, out, cmd.Stderr)
			}
			return nil
		}
		return flow{"produce" + flags, send, finish, s.reader(s.live.addr, topic, "read_uncommitted")}
	}
	consumer := func(topic, flags string) flow {
		send := s.writer(s.addrs, topic)
		_, _, out := s.start("consume "+topic+flags, s.addrs)
		return flow{"consume" + flags, send, nil, func() []string { return strings.Fields(out.String()) }}
	}

	grouped := consumer("grouped", " --group readers")
	printed := grouped.arrived // a group delivers at least once
	grouped.arrived = func() []string { return slices.Compact(slices.Sorted(slices.Values(printed()))) }

	return []flow{consumer("read", ""), grouped,
		producer("plain", ""), producer("whole", " --transaction --transaction-timeout 5m")}
}

func (s *flowSite) goAPI() []flow {
	ctx := s.t.Context()
	into := func(name string, send func([]string) error) flow {
		s.writer(s.addrs, name)
		return flow{name, send, nil, s.reader(s.live.addr, name, "read_committed")}
	}

	w, err := s.connect(s.addrs).Writer(ctx, "teller")
	ok(s.t, err)
	transact := func(numbers []string) error {
		return w.Transact(ctx, func(tx *sekali.Tx) error {
			_, err := tx.Append(ctx, "Transact", keyedByValue(numbers)...)
			return err
		})
	}
	flows := []flow{into("Append", s.writer(s.addrs, "Append")), into("Transact", transact),
		into("Process", s.writer(s.addrs, "events")), into("Work", s.writer(s.addrs, "jobs"))}

	processor, worker := s.connect(s.addrs), s.connect(s.addrs)
	ok(s.t, worker.EnsureQueue(ctx, "workers", "jobs", nil))
	var running sync.WaitGroup
	s.t.Cleanup(running.Wait)
	running.Go(func() {
		_ = processor.Process(ctx, "copiers", "events", sekali.ProcessOptions{},
			func(ctx context.Context, tx *sekali.Tx, records []sekali.Stored) error {
				var numbers []string
				for _, r := range records {
					numbers = append(numbers, string(r.Value))
				}
				_, err := tx.Append(ctx, "Process", keyedByValue(numbers)...)
				return err
			})
	})
	running.Go(func() {
		_ = worker.Work(ctx, "workers", "jobs", sekali.WorkOptions{}, func(_ context.Context, job *sekali.Job) error {
			job.Append("Work", sekali.Record{Key: job.Key, Value: job.Value})
			return nil
		})
	})
	return flows
}

func (s *flowSite) mirrorSource() []flow { return s.mirror(s.addrs, s.other.Addrs()) }
func (s *flowSite) mirrorTarget() []flow { return s.mirror(s.other.Addrs(), s.addrs) }

func (s *flowSite) mirror(from, to []string) []flow {
	send := s.writer(from, "copied")
	s.start("mirror run dr --from "+strings.Join(from, ","), to)
	return []flow{{"mirror", send, nil, s.reader(to[len(to)-1], "copied", "read_committed")}}
}

// start runs a command as a process, until the test ends.
func (s *flowSite) start(words string, addrs []string) (*exec.Cmd, io.WriteCloser, *testkit.Log) {
	words += " -b " + strings.Join(addrs, ",")
	cmd := exec.CommandContext(s.t.Context(), cmp.Or(*frozenProgram, os.Args[0]), strings.Fields(words)...)
	cmd.Env = append(os.Environ(), aloneVar+"="+words)
	out := &testkit.Log{}
	cmd.Stdout, cmd.Stderr = out, &testkit.Log{}
	in, err := cmd.StdinPipe()
	ok(s.t, err)

	ok(s.t, cmd.Start())
	s.t.Cleanup(func() {
		_ = cmd.Wait()
		if s.t.Failed() {
			s.t.Logf("%s:\n%s", words, cmd.Stderr)
		}
	})
	return cmd, in, out
}

func (s *flowSite) connect(addrs []string) *sekali.DB {
	db, err := sekali.Connect(s.t.Context(), addrs, sekali.ConnectOptions{})
	ok(s.t, err)
	s.t.Cleanup(func() { _ = db.Close() })
	return db
}

// writer creates a topic, and returns what appends to it.
func (s *flowSite) writer(addrs []string, topic string) func([]string) error {
	db := s.connect(addrs)
	ok(s.t, db.EnsureTopic(s.t.Context(), topic, 3, nil))
	return func(numbers []string) error {
		_, err := db.Append(s.t.Context(), topic, keyedByValue(numbers)...)
		return err
	}
}

// reader returns what reads a whole topic, each time with a new client.
func (s *flowSite) reader(addr, topic, isolation string) func() []string {
	return func() []string {
		_, out, _ := command("", "consume", topic, "-e", "--isolation", isolation, "-b", addr)
		return strings.Fields(out)
	}
}

func keyedByValue(values []string) (records []sekali.Record) {
	for _, v := range values {
		records = append(records, sekali.Record{Key: []byte(v), Value: []byte(v)})
	}
	return records
}
