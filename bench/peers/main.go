// Command peers measures sekali beside Apache Kafka and NATS JetStream, each in turn, and writes a table and plots. It
// is started by run.sh, which builds and fetches what it needs.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"time"

	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
)

// startLimit is how long a broker may take until its first acknowledgement, measureLimit that for an answer.
const (
	startLimit   = 3 * time.Minute
	measureLimit = 30 * time.Minute
)

// warm is how long a load that does not count lets a JVM compile, at any scale.
const warm = 10 * time.Second

// bench is one run over all rounds.
type bench struct {
	suite.Options
	java      *javaClient
	reopen    int // MiB to open again
	producers int // that a broker has to remember
	found     suite.Figures
	loads     []float64 // load averages before, between and after the rounds
	failed    []error
	only      *regexp.Regexp // the names of the measures that are asked
}

func main() { suite.Main(run, os.Args[1:]) }

// run fails only if something cannot be measured. The verdicts are on the page.
func run(ctx context.Context, args []string) (met bool, err error) {
	b := &bench{Options: suite.Options{Rounds: 5, Turn: 3 * time.Second}, only: new(regexp.Regexp)}
	flag := &b.Flags
	nats := flag.String("nats", "", "the program nats-server")
	lib := flag.String("lib", "", "directory with Kafka's libraries")
	scale := flag.String("scale", "full", "small, or full: 10 GiB to open again, a million producers")
	out := flag.String("out", "", "directory for the table and the plots")
	flag.TextVar(b.only, "only", regexp.MustCompile(""), "regular expression: the measures to ask, see measures.go")
	store := flag.String("kfake", "", "be franz-go's fake broker on -listen: memory, hole or sync")
	listen := flag.String("listen", "", "the address of -kfake")
	ids := flag.Bool("ids", false, "compare only message ids with NATS, and print the table")
	if err := b.Parse("peers", args); err != nil {
		return false, err
	}
	if *store != "" {
		return true, serveFake(ctx, *store, b.Dir, *listen)
	}
	switch *scale {
	case "small":
		b.reopen, b.producers = 256, 10_000
	case "full":
		b.reopen, b.producers = 10<<10, 1_000_000
	default:
		return false, fmt.Errorf("scale %s is neither small nor full", *scale)
	}
	if *ids {
		return true, (&idBench{Options: &b.Options, servers: servers(b.Sekali, *nats, "")}).run(ctx)
	}
	if b.java, err = startJava(ctx, *lib); err != nil {
		return false, err
	}
	all := servers(b.Sekali, *nats, *lib)
	b.loads = append(b.loads, loadAverage())
	for round := range b.Rounds {
		for _, durable := range []bool{false, true} {
			of := slices.DeleteFunc(slices.Clone(all), func(s *server) bool { return s.durable != durable })
			b.round(ctx, round, suite.InTurn(round, of...))
			b.loads = append(b.loads, loadAverage())
		}
	}
	if ctx.Err() != nil {
		return false, ctx.Err()
	}
	return true, errors.Join(append(b.failed, b.write(*out, *scale, b.Sekali, all))...)
}

// round starts brokers on empty directories, asks every question of each in turn, and ends them.
func (b *bench) round(ctx context.Context, round int, of []*server) {
	var up []*server
	for i, s := range of {
		s.dir = filepath.Join(b.Dir, fmt.Sprint("sekali-peers-", os.Getpid(), "-", i))
		defer os.RemoveAll(s.dir)
		if err := s.begin(ctx); err != nil {
			b.fail(s, "start", err)
			continue
		}
		defer s.end(syscall.SIGKILL)
		up = append(up, s)
	}
	for _, m := range measures {
		for _, s := range up {
			if ctx.Err() != nil || m.once && round > 0 || !m.of(s) || !b.only.MatchString(m.name) {
				continue
			}
			syscall.Sync() // nobody pays for what the one before has left in the page cache
			limited, cancel := context.WithTimeout(ctx, measureLimit)
			figures, err := m.ask(limited, b, s)
			cancel()
			if err != nil && !errors.Is(err, errNone) {
				b.fail(s, m.name, err)
				continue
			}
			for _, f := range figures {
				b.found.Add(f.row.String(), f.row.unit, s.name, f.value)
			}
		}
	}
}

func (b *bench) fail(s *server, what string, err error) {
	err = fmt.Errorf("%s, %s: %w", s.name, what, err)
	fmt.Fprintf(os.Stderr, "bench-peers: %v\n%s\n", err, localcluster.Tail(filepath.Join(s.dir, "log")))
	b.failed = append(b.failed, err)
}
