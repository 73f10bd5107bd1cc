package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// move is data on its way: written by Apache Kafka, opened in place by the daemon, brought back with `sekali export`.
// One broker runs at a time.
type move struct {
	o     *options
	ctx   context.Context
	kafka *kafkaNode
	home  string // the directory that was Kafka's and is the daemon's
	port  string
	seen  view // what there is to be seen
	now   *process
	live  live
}

// moved takes data from Kafka to the daemon and back, and compares at each stop.
func (o *options) moved(ctx context.Context, j java) error {
	k, err := j.newKafka(ctx, "moved", "offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
		"log.cleaner.backoff.ms=200", "log.cleaner.dedupe.buffer.size=4194304", "log.initial.task.delay.ms=500",
		"log.flush.start.offset.checkpoint.interval.ms=200", "group.consumer.session.timeout.ms=45000",
		"metadata.log.max.record.bytes.between.snapshots=2048", movedAuthorizer, movedSupers)
	if err != nil {
		return err
	}
	ports, err := freePorts(1)
	if err != nil {
		return err
	}
	m := &move{o: o, ctx: ctx, kafka: k, home: filepath.Join(o.dir, "moved-home"), port: ports[0]}
	defer func() {
		if m.now != nil {
			m.now.kill()
		}
	}()
	for _, step := range []struct {
		name string
		run  func() error
	}{
		{"Kafka writes, and is killed", m.begin},
		{"the daemon opens the directory of the killed broker", m.opened},
		{"the daemon writes", m.goneOn},
		{"export under a Kafka that has the topics", m.export},
		{"Kafka serves what was exported", m.back},
		{"Kafka goes on, is killed and starts again", m.killed},
		{"the daemon opens the directory of the stopped broker", m.again},
	} {
		began := time.Now()
		if err := step.run(); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
		fmt.Printf("   %-55s %.1f s\n", step.name, time.Since(began).Seconds())
	}
	return nil
}

// visit runs steps against the broker that runs and looks at everything then.
func (m *move) visit(steps ...func(c *mover) error) (view, error) {
	c, err := newMover(m.ctx, m.now.addr)
	if err != nil {
		return nil, err
	}
	defer c.cl.Close()
	for i, step := range steps {
		if err := step(c); err != nil {
			return nil, fmt.Errorf("step %d: %w", i+1, err)
		}
	}
	return c.look()
}

// same compares what there is to be seen now with what there was.
func (m *move) same() error {
	v, err := m.visit()
	if err != nil {
		return err
	}
	if diff := m.seen.differs(v); diff != "" {
		return errors.New("it is not what was there before:\n" + diff)
	}
	return nil
}

func (m *move) begin() (err error) {
	if m.now, err = m.kafka.start(); err != nil {
		return err
	}
	m.seen, err = m.visit((*mover).create, (*mover).keepOld,
		func(c *mover) error { return c.write("kafka", 2000) },
		func(c *mover) error { return c.forget(7) },
		func(c *mover) error { return c.pay("moved-alice", "kafka", 4, false) },
		func(c *mover) error { return c.process("moved-processors", 8) },
		func(c *mover) error { return c.fillTable("kafka", 10) },
		func(c *mover) error { return c.commit("moved-readers", 17) },
		func(c *mover) error { return c.pay("moved-bob", "kafka", 2, true) },
		m.live.beat,
		func(c *mover) error { return m.compacted() })
	if err != nil {
		return err
	}
	// The daemon keeps away from a directory in use.
	out, err := exec.Command(m.o.binary, "serve", "--data", m.kafka.data, "--listen", "127.0.0.1:"+m.port).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "is in use") {
		return fmt.Errorf("the daemon on the directory of a running Kafka: %w: %s", err, out)
	}
	m.now.kill()
	return errors.Join(os.Rename(m.kafka.data, m.home), ageOld(m.home))
}

// compacted waits until Kafka has compacted the table and filed where the trimmed log begins.
func (m *move) compacted() error {
	return until(func() (bool, error) {
		cleaned, _ := os.ReadFile(filepath.Join(m.kafka.data, "cleaner-offset-checkpoint"))
		starts, _ := os.ReadFile(filepath.Join(m.kafka.data, "log-start-offset-checkpoint"))
		return strings.Contains(string(cleaned), "moved-table") && strings.Contains(string(starts), "moved-deleted"), nil
	})
}

// until waits for what comes soon.
func until(ok func() (bool, error)) error {
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		if done, err := ok(); done || err != nil {
			return err
		}
		if time.Since(began) > time.Minute {
			return errors.New("waited for a minute")
		}
	}
}

func (m *move) serve(dir string) (err error) {
	m.now, err = startDaemon(m.o.binary, m.o.dir, filepath.Base(dir), m.port, "group.initial.rebalance.delay.ms=0",
		"log.retention.hours=168", movedAuthorizer, movedSupers,
		"sekali.security.remove=logins") // Kafka has a user, but no listener that asks for one
	return err
}

func (m *move) opened() error {
	if err := m.serve(m.home); err != nil {
		return err
	}
	if _, err := m.visit(m.live.beat); err != nil {
		return fmt.Errorf("a member of a group: %w", err)
	}
	if _, err := m.visit((*mover).oldKept); err != nil {
		return fmt.Errorf("what was set at run time: %w", err)
	}
	return m.same()
}

// goneOn writes with the ids and groups that Kafka knew, one of which has left a transaction open there.
func (m *move) goneOn() (err error) {
	m.seen, err = m.visit((*mover).mix,
		func(c *mover) error { return c.write("sekali", 300) },
		func(c *mover) error { return c.pay("moved-bob", "sekali", 4, false) },
		func(c *mover) error { return c.process("moved-processors", 6) },
		func(c *mover) error { return c.fillTable("sekali", 3) },
		(*mover).dropDuplicates,
		func(c *mover) error { return c.commit("moved-readers", 23) })
	if err != nil {
		return err
	}
	return m.now.stop()
}

// export gives Kafka its own metadata back, from which it makes the partitions anew, and fills them.
func (m *move) export() (err error) {
	if err := os.Mkdir(m.kafka.data, 0o755); err != nil {
		return err
	}
	for _, name := range []string{"meta.properties", "__cluster_metadata-0"} {
		if out, err := exec.Command("cp", "-a", filepath.Join(m.home, name), m.kafka.data).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
	}
	if m.now, err = m.kafka.start(); err != nil {
		return err
	}
	if err := until(m.made); err != nil {
		return err
	}
	command := []string{"export", m.home, m.kafka.data}
	out, err := exec.Command(m.o.binary, command...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "stop Kafka first") {
		return fmt.Errorf("export under a running Kafka: %w: %s", err, out)
	}
	if err := stopKafka(m.now); err != nil {
		return err
	}
	out, err = exec.Command(m.o.binary, command...).CombinedOutput()
	show(string(out))
	return err
}

// made tells whether Kafka has all partitions.
func (m *move) made() (bool, error) {
	all, _ := filepath.Glob(filepath.Join(m.kafka.data, "*", "partition.metadata"))
	wanted, _ := filepath.Glob(filepath.Join(m.home, "*", "partition.metadata"))
	wanted = slices.DeleteFunc(wanted, func(p string) bool { return strings.HasSuffix(filepath.Dir(p), "-delete") })
	return len(all) == len(wanted), nil
}

// stopKafka is the orderly end; Java tells of the signal in its status.
func stopKafka(p *process) error {
	err := p.stop()
	var exit *exec.ExitError
	if errors.As(err, &exit) && exit.ExitCode() == 143 {
		return nil
	}
	return err
}

// back compares by a client, and asks some of Kafka's tools.
func (m *move) back() (err error) {
	if m.now, err = m.kafka.start(); err != nil {
		return err
	}
	if err := m.same(); err != nil {
		return err
	}
	const read = "--bootstrap-server {B} --topic moved-payments --partition 0 --offset earliest --timeout-ms 5000 " +
		"--isolation-level read_committed"
	return m.kafka.j.runTools(m.ctx, []tool{
		{class: "GetOffsetShell", args: "--bootstrap-server {B} --topic moved-zstd --time latest", want: []string{`^moved-zstd:0:2300$`}},
		{class: groupTool, args: "--bootstrap-server {B} --describe --group moved-readers",
			want: []string{`moved-readers\s+moved-none\s+0\s+23\s+2300\s+2277`}},
		{class: groupTool, args: "--bootstrap-server {B} --describe --group moved-live",
			want: []string{`moved-live\s+moved-payments\s+0\s+3\s`, `moved-live\s+moved-payments\s+1\s+2\s`}},
		{class: "consumer.ConsoleConsumer", args: read, want: []string{`^moved-bob sekali 3$`}},
	}, "{B}", m.now.addr)
}

// killed writes more, with producers that may be given ids that the daemon gave out too, and lets Kafka recover what was
// exported.
func (m *move) killed() (err error) {
	before := m.seen["committed in moved-none"]
	m.seen, err = m.visit(
		func(c *mover) error { return c.write("back", 100) },
		func(c *mover) error { return c.pay("moved-bob", "back", 2, false) },
		func(c *mover) error { return c.process("moved-processors", 2) })
	if err != nil {
		return err
	}
	if after := m.seen["committed in moved-none"]; len(after) != len(before)+100 || !slices.Equal(after[:len(before)], before) {
		return fmt.Errorf("%d records, and 100 more are %d", len(before), len(after))
	}
	m.now.kill()
	if m.now, err = m.kafka.start(); err != nil {
		return err
	}
	if err := m.same(); err != nil {
		return err
	}
	return stopKafka(m.now)
}

func (m *move) again() error {
	if err := m.serve(m.kafka.data); err != nil {
		return err
	}
	if err := m.same(); err != nil {
		return err
	}
	return m.now.stop()
}
