package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"sekali/bench/internal/suite"
	"sekali/internal/loadgen"
	"sekali/internal/localcluster"
	"sekali/internal/testkit/porttest"
)

// server is one broker with one promise of what an acknowledgement means, over all of its lives.
type server struct {
	name    string // of its column
	kind    kind
	durable bool // acknowledges what is flushed to the disk
	client
	command func(dir, addr string) (*exec.Cmd, error) // prepares an empty directory and says what serves it

	dir     string
	addr    string
	process *localcluster.Process
}

// kind is what program a server is; kinds can be joined to a set.
type kind int

const (
	ours kind = 1 << iota
	apache
	jetStream
	fake // franz-go's kfake, a Kafka broker in Go that is made for tests
	hole // the same, throwing records away: the most that the client can do

	brokers = ours | apache | jetStream
)

// The names of the servers.
const (
	oursWritten, oursFlushed   = "sekali, written", "sekali, fsync"
	kafkaWritten, kafkaFlushed = "Kafka 4.4.0", "Kafka, flush 1"
	natsWritten, natsFlushed   = "NATS JetStream", "NATS, sync always"
	fakeMemory, fakeFlushed    = "kfake, memory", "kfake, sync"
	fakeHole                   = "kfake, black hole"
)

// client is how a load reaches a kind of broker.
type client interface {
	// produce writes records, one after the other as they are due, and measures until each is acknowledged.
	produce(ctx context.Context, s *server, l load) (*result, error)
	// consume fills a topic and measures how it is read.
	consume(ctx context.Context, s *server, l load) (*result, error)
	// commit writes transactions of l.each records; errNone, if there are none.
	commit(ctx context.Context, s *server, l load) (*result, error)
	// crowd has each of so many producers write a record, spread over so many new partitions.
	crowd(ctx context.Context, s *server, partitions, producers int) error
	// first returns when a record has been acknowledged, however long the server is not there.
	first(ctx context.Context, s *server) error
}

// errNone is the answer of a broker that lacks what is to be measured.
var errNone = errors.New("has none")

// load is what a client does: until records are written, or for a time.
type load struct {
	size     int // bytes of a record
	records  int
	duration time.Duration
	rate     float64  // records a second; 0: as fast as possible
	each     int      // records of a transaction
	keep     bool     // in the topic of the first record, which stays
	more     []string // flags of `sekali bench`
}

// result is what `sekali bench --json` prints.
type result = loadgen.Result

// begin starts the server on an empty directory and returns when it has taken a record; after an error it is gone.
func (s *server) begin(ctx context.Context) error {
	if err := errors.Join(os.RemoveAll(s.dir), os.Mkdir(s.dir, 0o755)); err != nil {
		return err
	}
	if err := s.start(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	err := s.first(ctx, s)
	if err != nil {
		s.end(syscall.SIGKILL)
	}
	return err
}

// start begins a life, the first one in an empty directory.
func (s *server) start() error {
	if s.addr == "" {
		addrs, err := porttest.Free(1)
		if err != nil {
			return err
		}
		s.addr = addrs[0]
	}
	cmd, err := s.command(s.dir, s.addr)
	if err != nil {
		return err
	}
	p, err := localcluster.Launch(cmd, filepath.Join(s.dir, "log"))
	s.process = cmp.Or(p, s.process)
	return err
}

// end sends a signal and waits until the process is gone; one that takes more than a minute is killed.
func (s *server) end(signal syscall.Signal) {
	_ = s.process.Stop(signal, time.Minute) // how it ended is in the log
}

// restarted ends the server with a signal and tells how long the next one takes from exec to its first acknowledgement.
func (s *server) restarted(ctx context.Context, signal syscall.Signal) (time.Duration, error) {
	s.end(signal)
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	began := time.Now()
	if err := s.start(); err != nil {
		return 0, err
	}
	for ctx.Err() == nil { // a client that is refused waits longer than a start takes
		if c, err := net.Dial("tcp", s.addr); err == nil {
			c.Close()
			break
		}
		time.Sleep(time.Millisecond)
	}
	err := s.first(ctx, s)
	return time.Since(began), err
}

// settle returns when the files of deleted topics are gone, ten seconds at the most: to free a gigabyte of pages is
// work that would count for the next load, or for the next broker.
func (s *server) settle() {
	for range 200 {
		if left, _ := filepath.Glob(filepath.Join(s.dir, "data", "*-delete")); len(left) == 0 {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// servers are the brokers that are compared, those without flushes first.
func servers(sekali, nats, lib string) []*server {
	sekaliWith := func(durability string) func(dir, addr string) (*exec.Cmd, error) {
		return func(dir, addr string) (*exec.Cmd, error) {
			return localcluster.Serve(sekali, filepath.Join(dir, "data"), addr, "sekali.durability="+durability), nil
		}
	}
	kafkaWith := func(settings ...string) func(dir, addr string) (*exec.Cmd, error) {
		return func(dir, addr string) (*exec.Cmd, error) { return kafka(lib, dir, addr, settings) }
	}
	natsWith := func(sync string) func(dir, addr string) (*exec.Cmd, error) {
		return func(dir, addr string) (*exec.Cmd, error) {
			conf := filepath.Join(dir, "nats.conf")
			text := fmt.Sprintf("listen: %q\njetstream { store_dir: %q, max_file: 100G%s }\n", addr, filepath.Join(dir, "data"),
				sync)
			return exec.Command(nats, "-c", conf), os.WriteFile(conf, []byte(text), 0o644)
		}
	}
	k := kafkaClient{sekali}
	return []*server{
		{name: oursWritten, kind: ours, client: k, command: sekaliWith("written")},
		{name: kafkaWritten, kind: apache, client: k, command: kafkaWith()},
		{name: natsWritten, kind: jetStream, client: natsClient{}, command: natsWith("")},
		{name: fakeMemory, kind: fake, client: k, command: fakeWith("memory")},
		{name: fakeHole, kind: hole, client: k, command: fakeWith("hole")},
		{name: oursFlushed, kind: ours, durable: true, client: k, command: sekaliWith("fsync")},
		{name: kafkaFlushed, kind: apache, durable: true, client: k, command: kafkaWith("log.flush.interval.messages=1")},
		{name: natsFlushed, kind: jetStream, durable: true, client: natsClient{},
			command: natsWith(", sync_interval: always")},
		{name: fakeFlushed, kind: fake, durable: true, client: k, command: fakeWith("sync")},
	}
}

// kafka is a broker that is its own controller, with 1 GiB of heap and the Java options of Kafka's start script.
func kafka(lib, dir, addr string, settings []string) (*exec.Cmd, error) {
	data := filepath.Join(dir, "data")
	k := localcluster.KafkaBroker{Lib: lib, Settings: slices.Concat(suite.PromptDeletion, settings)}
	if _, err := os.Stat(data); err == nil {
		return k.Command(data), nil
	}
	return k.Command(data), k.Format(context.Background(), data, addr)
}
