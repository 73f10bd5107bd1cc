package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"sync"
	"syscall"
	"time"
)

type options struct {
	sekali, source, dir string
	keep                bool
	limit               time.Duration
}

func main() {
	var o options
	flag.StringVar(&o.sekali, "sekali", "../../sekali", "the build under test")
	flag.StringVar(&o.source, "source", "", "another build for the sekali source, such as a release")
	flag.StringVar(&o.dir, "dir", os.TempDir(), "where the rounds keep their data and logs")
	flag.BoolVar(&o.keep, "keep", false, "keep the files of rounds that pass, too")
	flag.DurationVar(&o.limit, "limit", 5*time.Minute, "how long a round may take")
	only := flag.String("run", "", "regular expression for rounds, such as ^sekali/ or kafka/promote-07")
	promotions := flag.Int("promotions", 20, "how many rounds from each source end in a promotion")
	loop := flag.String("loop", "", "only run this client's loop, on the brokers that the argument lists")
	flag.Parse()
	o.source = cmp.Or(o.source, o.sekali)

	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	chosen, err := regexp.Compile(*only)
	if *loop != "" {
		err = runLoop(ctx, *loop, flag.Arg(0))
	} else if err == nil {
		err = campaign(ctx, o, slices.DeleteFunc(plans(*promotions), func(p plan) bool {
			return !chosen.MatchString(p.name)
		}))
	}
	cancel()
	if err != nil {
		fmt.Fprintln(os.Stderr, "compat-mirror:", err)
		os.Exit(1)
	}
}

// A plan says what a round does. The moments of its kills are random.
type plan struct {
	name      string
	kafka     bool // the source is Apache Kafka
	nodes     int  // of the target
	secured   bool // the mirror reaches both sides by TLS and SASL, and both enforce ACLs
	pool      bool // the clients are those of Pool.java
	archiving bool // the JVMs write their class archives
	loss      loss
}

// loss is the way in which the source ends.
type loss int

const (
	notLost    loss = iota // the round ends in a switch
	atOnce                 // all brokers die at one moment, and the mirror runs on
	withMirror             // the mirror dies with them
	oneFirst               // one broker dies shortly before the others
	onlyMirror             // the mirror dies, and the source lives on for the next round
)

func plans(promotions int) (all []plan) {
	for _, source := range []string{"sekali", "kafka"} {
		kafka := source == "kafka"
		all = append(all,
			plan{name: source + "/switch-one", kafka: kafka, nodes: 1},
			plan{name: source + "/switch-three", kafka: kafka, nodes: 3},
			plan{name: source + "/switch-tls", kafka: kafka, nodes: 1, secured: true})
		for i := range promotions {
			all = append(all, plan{name: fmt.Sprintf("%s/promote-%02d", source, i+1), kafka: kafka,
				nodes: []int{3, 3, 3, 1}[i%4], loss: []loss{atOnce, withMirror, oneFirst}[i%3]},
				plan{name: fmt.Sprintf("pool/%s-%02d", source, i+1), kafka: kafka, pool: true, nodes: 1, loss: onlyMirror})
		}
	}
	return all
}

// The columns of a tally; the package comment explains them.
const (
	colKills = iota
	colCopied
	colLost
	colCommitted
	colAborted
	colResumed
	colOutputs
	colRepeats
	colSeconds
	columns
)

var headings = [columns]string{
	"kills", "copied", "lost", "committed", "aborted", "resumed", "outputs", "repeats", "seconds"}

// A tally shows how much a round has exercised.
type tally [columns]int

func printRow[T any](name string, cells [columns]T, verdict string) {
	fmt.Printf("%-20s", name)
	for _, cell := range cells {
		fmt.Printf("%10v", cell)
	}
	fmt.Println(" ", verdict)
}

// enoughPromotions is so many that some of their cuts must lie inside a transaction.
const enoughPromotions = 20

func campaign(ctx context.Context, o options, all []plan) error {
	if len(all) == 0 {
		return errors.New("-run matches no round")
	}
	if slices.ContainsFunc(all, func(p plan) bool { return p.kafka || p.pool }) {
		if err := prepareJava(ctx, o); err != nil {
			return err
		}
	}
	var mu sync.Mutex
	var total tally
	var passed, promotions int
	printRow("round", headings, "")
	play := func(ctx context.Context, p plan, do playFunc) {
		counts, err := inRound(ctx, o, p, do)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			printRow(p.name, counts, "FAILED: "+err.Error())
		} else {
			printRow(p.name, counts, "ok")
			passed++
		}
		if p.loss != notLost && !p.pool {
			promotions++
		}
		for i, n := range counts {
			total[i] += n
		}
	}
	pools := map[bool][]plan{} // by whether the source is Kafka
	for _, p := range all {
		if p.pool {
			pools[p.kafka] = append(pools[p.kafka], p)
		} else if play(ctx, p, (*round).play); ctx.Err() != nil {
			return ctx.Err()
		}
	}
	if err := errors.Join(sharePool(ctx, o, pools[false], play), sharePool(ctx, o, pools[true], play)); err != nil {
		return err
	}
	printRow("all", total, fmt.Sprint(passed, " of ", len(all), " passed"))
	switch {
	case passed < len(all):
		return fmt.Errorf("%d of %d rounds failed", len(all)-passed, len(all))
	case promotions >= enoughPromotions && (total[colCommitted] == 0 || total[colAborted] == 0):
		return errors.New("the promotions did not both commit and abort open transactions, so they prove too little")
	}
	return nil
}
