// Command peers measures sekali beside Apache Kafka and NATS JetStream, each in turn, and writes a table and plots. It
// is started by run.sh, which builds and fetches what it needs.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"time"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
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
	seconds   time.Duration // of one load
	java      *javaClient
	reopen    int // MiB to open again
	producers int // that a broker has to remember
	rounds    int
	dir       string // for the data of the brokers
	found     found
	loads     []float64 // load averages before, between and after the rounds
	failed    []error
	only      *regexp.Regexp // the names of the measures that are asked
}

func main() {
	b := &bench{only: new(regexp.Regexp)}
	sekali := flag.String("sekali", "", "the program")
	nats := flag.String("nats", "", "the program nats-server")
	lib := flag.String("lib", "", "directory with Kafka's libraries")
	scale := flag.String("scale", "full", "small, or full: 10 GiB to open again, a million producers")
	out := flag.String("out", "", "directory for the table and the plots")
	flag.IntVar(&b.rounds, "rounds", 5, "how often all is measured")
	flag.StringVar(&b.dir, "dir", "", "empty directory for the data of the brokers")
	flag.DurationVar(&b.seconds, "turn", 3*time.Second, "time of one load")
	flag.TextVar(b.only, "only", regexp.MustCompile(""), "regular expression: the measures to ask, see measures.go")
	store := flag.String("kfake", "", "be franz-go's fake broker on the address that follows: memory, hole or sync")
	ids := flag.Bool("ids", false, "compare only message ids with NATS, and print the table")
	flag.Parse()
	if *store != "" {
		log.Fatal(serveFake(*store, b.dir, flag.Arg(0)))
	}
	switch *scale {
	case "small":
		b.reopen, b.producers = 256, 10_000
	case "full":
		b.reopen, b.producers = 10<<10, 1_000_000
	default:
		fmt.Fprintf(os.Stderr, "bench-peers: scale %s is neither small nor full\n", *scale)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if *ids {
		only := idBench{servers: servers(*sekali, *nats, ""), dir: b.dir, rounds: max(b.rounds, 1), turn: b.seconds}
		if err := only.run(ctx, os.Stdout); err != nil {
			log.Fatal(err)
		}
		return
	}
	var err error
	if b.java, err = startJava(ctx, *lib); err != nil {
		log.Fatal(err)
	}
	all := servers(*sekali, *nats, *lib)
	b.loads = append(b.loads, loadAverage())
	for round := range b.rounds {
		for _, durable := range []bool{false, true} {
			of := slices.DeleteFunc(slices.Clone(all), func(s *server) bool { return s.durable != durable })
			b.round(ctx, round, suite.InTurn(round, of...))
			b.loads = append(b.loads, loadAverage())
		}
	}
	err = ctx.Err()
	if err == nil {
		err = errors.Join(append(b.failed, b.write(*out, *scale, *sekali, all))...)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench-peers:", err)
		os.Exit(1)
	}
}

// round starts brokers on empty directories, asks every question of each in turn, and ends them.
func (b *bench) round(ctx context.Context, round int, of []*server) {
	var up []*server
	for i, s := range of {
		s.dir = filepath.Join(b.dir, strconv.Itoa(i))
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
				b.found.add(s.name, f)
				fmt.Fprintf(os.Stderr, "round %d, %s: %s: %s %s\n", round+1, s.name, f.row, goal.Short(f.value),
					f.row.unit)
			}
		}
	}
}

func (b *bench) fail(s *server, what string, err error) {
	err = fmt.Errorf("%s, %s: %w", s.name, what, err)
	fmt.Fprintln(os.Stderr, "bench-peers:", err)
	if said, err := os.ReadFile(filepath.Join(s.dir, "log")); err == nil {
		fmt.Fprintf(os.Stderr, "the end of its log:\n%s\n", said[max(len(said)-2000, 0):])
	}
	b.failed = append(b.failed, err)
}
