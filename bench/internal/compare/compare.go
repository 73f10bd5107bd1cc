// Package compare puts the same loads of `sekali bench` on two builds of the daemon, or on two running Kafka brokers,
// in turn: compare [flags] OLD NEW, each a program or HOST:PORT. It exits with 1 if NEW is more than 5 % worse in
// anything, and with 2 if it could not run.
package compare

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"text/tabwriter"
	"time"

	"sekali/bench/child"
	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

var (
	opt        = suite.Options{Rounds: 9, Turn: time.Second, Operands: 2}
	durability = opt.Flags.String("durability", "fsync", "of the builds")
	loads      = opt.Flags.String("loads", usualLoads,
		"arguments of `sekali bench`, or for builds group-commits or group-scrape, with commas between the loads")
)

const usualLoads = "produce,produce --size 100,consume --records 500000,txn,txn --clients 64,roundtrip," +
	"produce --clients 16 --records-per-write 8 --partitions 128 --spread --warm-up 300ms," +
	"txn --clients 16 --records-per-transaction 16 --partitions 64 --spread --warm-up 300ms"

// Run is the suite.
func Run(ctx context.Context, args []string) (met bool, err error) {
	opt.Flags.StringVar(&opt.Sekali, "client", "", "the same as -sekali, which makes the load")
	opt.Flags.DurationVar(&opt.Turn, "duration", opt.Turn, "the same as -turn")
	if err := opt.Parse("compare [flags] OLD NEW, each a build of sekali or HOST:PORT", args); err != nil {
		return false, err
	}
	if opt.Rounds < roundsMin {
		return false, fmt.Errorf("-rounds must be at least %d", roundsMin)
	}
	met, table := true, tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "LOAD\tCOST\tOLD\tNEW\tNEW/OLD\t95 % INTERVAL\t")
	for load := range strings.SplitSeq(*loads, ",") {
		fmt.Fprintln(os.Stderr, "compare:", load)
		costs, err := inTurn(ctx, opt.Flags.Args(), load)
		if err != nil {
			return false, err
		}
		for _, c := range costs {
			ratio, low, high, verdict := c.judge()
			fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%.3f\t%.3f–%.3f\t%s\n", load, c.unit, goal.Cell(c.of[0]),
				goal.Cell(c.of[1]), ratio, low, high, verdict)
			if verdict == worse || verdict == noisy {
				met = false
			}
		}
	}
	return met, table.Flush()
}

// inTurn measures one load; who goes first changes with each round. Processor time is known of local daemons alone.
func inTurn(ctx context.Context, sides []string, load string) ([]cost, error) {
	wall, cpu := cost{unit: "µs a record"}, cost{unit: "server CPU µs a record"}
	for turn := range 2 * opt.Rounds {
		side := (turn + 1) / 2 % 2
		r, err := measure(ctx, sides[side], load)
		if err = cmp.Or(ctx.Err(), err); err != nil {
			return nil, fmt.Errorf("%s, %s: %w", sides[side], load, err)
		}
		wall.of[side] = append(wall.of[side], 1e6*r.Seconds/r.Records)
		if r.Server.CPU > 0 {
			cpu.of[side] = append(cpu.of[side], 1e6*r.Server.CPU/r.Records)
		}
	}
	if len(cpu.of[0])+len(cpu.of[1]) < 2*opt.Rounds {
		return []cost{wall}, nil
	}
	return []cost{wall, cpu}, nil
}

// result is what is looked at of `sekali bench --json`.
type result struct {
	Seconds, Records float64
	Server           struct {
		CPU float64 `json:"cpu_seconds"`
	}
}

// measure is one turn. A build gets a process and a directory for it, so that nothing is left to do in the next.
func measure(ctx context.Context, side, load string) (r result, err error) {
	if groupLoads[load] != nil {
		return measureGroups(ctx, side, load)
	}
	if _, _, err := net.SplitHostPort(side); err == nil {
		return bench(load, "--bootstrap", side)
	}
	dir, err := os.MkdirTemp(opt.Dir, "sekali-compare-")
	if err != nil {
		return r, err
	}
	defer os.RemoveAll(dir)
	p, err := child.Start(child.Serve(side, dir, "--durability", *durability))
	if err != nil {
		return r, err
	}
	r, err = bench(load, "--bootstrap", p.Addr, "--server-pid", fmt.Sprint(p.PID))
	return r, errors.Join(err, p.Kill())
}

func bench(load string, where ...string) (r result, err error) {
	words := strings.Fields("bench " + load + " --json --duration " + opt.Turn.String())
	cmd := exec.Command(opt.Sekali, append(words, where...)...)
	var said strings.Builder
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		return r, fmt.Errorf("%w: %s", err, &said)
	}
	err = json.Unmarshal(out, &r)
	return r, err
}
