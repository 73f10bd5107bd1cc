//go:build linux

// Command power cuts the power under a daemon at work, again and again, and holds what is left against what clients
// were told. The data directory lies on a file system of its own in an image file, ext4 or xfs. All threads of the
// daemon are stopped, the file system is shut down without a flush of its log, the process is killed, and the file
// system is mounted anew: what no flush had made durable is gone. Then sekali check must find nothing, the daemon must
// start, and every record must be where it was acknowledged. It runs as root, with the binary built: make power.
//
// Further cuts hit a build of the daemon that turns the bypass of the write-ahead log on and off every few rounds.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"syscall"
	"text/tabwriter"
	"time"

	"golang.org/x/sys/unix"
)

func main() {
	cuts := flag.Int("cuts", 100, "cuts altogether; every file system and durability gets its part")
	program := flag.String("program", "./sekali", "the daemon")
	bypassing := flag.String("bypassing", "", "a daemon built with the tag sekali_bypass, for further cuts")
	folder := flag.String("dir", os.TempDir(), "where the images lie")
	seed := flag.Uint64("seed", uint64(time.Now().UnixNano()), "of what chance chooses; the timing is the machine's")
	durability := flag.String("durability", "", "only this one: fsync or written")
	keep := flag.String("keep", "", "an empty folder for the data directories of what fails")
	heavy := flag.Bool("heavy", false, "add 10 MB in flight over 128 partitions, and consumers; it needs 4 GiB of disk")
	flag.Parse()
	// Whoever started it may be killed alone; it then ends as by SIGTERM, and clears up.
	if err := unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(syscall.SIGTERM), 0, 0, 0); err != nil {
		fmt.Fprintln(os.Stderr, "power:", err)
		os.Exit(1)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	all := campaigns(*cuts, *durability, *bypassing != "")
	fmt.Printf("power: seed %d\n", *seed)
	var failed error
	for i, c := range all {
		c.rng, c.keep = rand.New(rand.NewPCG(*seed, uint64(i))), *keep
		if c.profile = ordinaryLoad; *heavy {
			c.profile = heavyLoad
		}
		if ctx.Err() != nil {
			break
		}
		binary := *program
		if c.forcesBypass {
			binary = *bypassing
		}

		begin := time.Now()
		if err := c.run(ctx, binary, *folder); err != nil {
			c.add("%v", err)
		}
		c.took = time.Since(begin)
		failed = errors.Join(failed, c.verdict())
	}
	table(os.Stdout, all)
	if err := errors.Join(failed, ctx.Err()); err != nil {
		fmt.Fprintln(os.Stderr, "power:", err)
		os.Exit(1)
	}
}

// campaigns divides the cuts. The last campaign proves that the others can fail: a daemon that flushes once a second is
// held to the promises of one that flushes before it answers.
func campaigns(cuts int, durability string, bypass bool) []*campaign {
	var kinds []string
	for _, kind := range []string{"ext4", "xfs"} {
		if err := mountable(kind); err != nil {
			fmt.Printf("power: nothing is cut on %s: %v\n", kind, err)
			continue
		}
		kinds = append(kinds, kind)
	}
	var all []*campaign
	for _, d := range []string{"fsync", "written"} {
		for _, kind := range kinds {
			if durability == "" || durability == d {
				all = append(all, &campaign{kind: kind, durability: d, strict: d == "fsync"})
			}
		}
	}
	for i, c := range all {
		c.cuts = (cuts + i) / len(all)
	}
	if bypass && durability != "written" { // which has no write-ahead log
		for _, kind := range kinds {
			all = append(all, &campaign{kind: kind, durability: "fsync", strict: true, forcesBypass: true, cuts: cuts / 10})
		}
	}
	if len(kinds) > 0 {
		all = append(all, &campaign{kind: kinds[0], durability: "written", strict: true, proof: true, cuts: 20})
	}
	return all
}

// verdict is nil if the campaign found what it had to: nothing, or a loss where it is there to prove that it can.
func (c *campaign) verdict() error {
	name := fmt.Sprintf("%s, durability %s", c.kind, c.mode())
	switch {
	case c.proof && c.lost == 0:
		return fmt.Errorf("%s: no loss was found in %d cuts: %v", name, c.done, c.faults)
	case c.missesBypass() && len(c.faults) == 0:
		return fmt.Errorf("%s: of %d cuts, %d have come during a bypass and %d after one",
			name, c.done, c.bypass.during, c.bypass.after)
	case c.durability == "fsync" && len(c.faults) == 0 && c.busy >= 20 && c.ring.lapped == 0:
		return fmt.Errorf("%s: none of %d cuts has needed a write-ahead log that had wrapped", name, c.busy)
	case c.durability == "fsync" && len(c.faults) == 0 && c.busy >= 20 && c.profile.recycles && c.recycled == 0:
		return fmt.Errorf("%s: none of %d cuts has met a recycled file", name, c.busy)
	case c.durability == "fsync" && len(c.faults) == 0 && c.busy > 0 && len(c.cs) > 0 && c.rechecked() == 0:
		return fmt.Errorf("%s: the consumers saw nothing before %d cuts", name, c.busy)
	case c.proof || len(c.faults) == 0:
		return nil
	}
	err := fmt.Errorf("%s:", name)
	for _, f := range c.faults {
		err = fmt.Errorf("%w\n  %s", err, f)
	}
	return err
}

// mode is the durability, and what else sets the campaign apart.
func (c *campaign) mode() string {
	switch {
	case c.proof:
		return c.durability + " judged as fsync"
	case c.forcesBypass:
		return c.durability + " with a forced bypass"
	}
	return c.durability
}

func table(out io.Writer, all []*campaign) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "file system\tdurability\tcuts\tbusy\tring needed\twrapped\trecycled\tin bypass\tafter it\t"+
		"acknowledged\tlost\tdoubled\tconsumed\tgone\treported\tseconds\t")
	for _, c := range all {
		fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%d\t%d\t%d\t%d\t%d\t%d\t%d\t%d\t%d\t%d\t%d\t%.0f\t\n",
			c.kind, c.mode(), c.done, c.busy, c.ring.needed, c.ring.lapped, c.recycled, c.bypass.during, c.bypass.after,
			c.acknowledged(), c.lost, c.doubled, c.rechecked(), c.gone, c.reported, c.took.Seconds())
	}
	w.Flush()
}
