package pipeline

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"sekali/bench/goal"
)

const (
	// An interval is a minute, unless the run would then have fewer than intervalsMin.
	intervalsMin = 10

	// growthMax leaves room for the noise between two stretches of one run.
	growthMax = 1.25
	// unsteadyMax bounds the p99 of the worst interval against that of the median one, in a run without faults.
	unsteadyMax = 3

	// windowIDs is one and a half times the ids that the partitions keep in memory.
	windowIDs = 4_500_000

	// What a payment and its entry in the ledger take on all nodes.
	paymentBytes, entryBytes = 1300, 900

	// backlogSeconds of payments may be unbooked before the producers pause, which bounds their memory.
	backlogSeconds = 30
)

// longRun holds one rate, and shows whether latency is steady and whether it, memory or disk use grow with time.
type longRun struct {
	load
	length       time.Duration
	loop, faults bool
	traceAbove   time.Duration
	keep         string

	kills     []kill
	intervals []interval
	seconds   timeline
}

func (l *longRun) addFlags(f *flag.FlagSet) {
	f.DurationVar(&l.length, "long", 0, "in place of the rows, hold one rate for so long; 30m writes a page")
	f.IntVar(&l.rate, "rate", 10_000, "payments a second, with -long")
	f.IntVar(&l.jobs, "jobs", 1024, "of DB.Work, with -long")
	f.BoolVar(&l.loop, "loop", false, "with -long: run the stock transactional loop in place of DB.Work")
	f.BoolVar(&l.faults, "faults", true, "with -long: kill two nodes and the worker near the end, one at a time")
	f.DurationVar(&l.window, "window", 0, "with -long: of the ids, and the payments' retention; default: by the rate")
	f.DurationVar(&l.traceAbove, "trace", 0, "with -long: keep the nodes' execution traces around waits above this")
	f.StringVar(&l.keep, "keep", "dist", "with -long: where a new folder gets the logs, traces and each second's figures")
}

func (l *longRun) count() int { return max(intervalsMin, int(l.length/time.Minute)) }

// plan derives what the flags leave open.
func (l *longRun) plan() {
	l.backlog = int64(l.rate) * backlogSeconds
	if l.loop {
		l.jobs = 0
	}
	if l.window == 0 { // no payment may be deleted while the run still waits for it
		l.window = max(patience, time.Duration(windowIDs/l.rate)*time.Second)
	}
	if l.faults {
		l.kills = killsAmong(l.count())
	}
}

func (l *longRun) measure(ctx context.Context, b *bench) (met bool, err error) {
	l.plan()
	if err := l.checkSpace(b.Dir); err != nil {
		return false, err
	}

	l.keep, err = os.MkdirTemp(l.keep, "pipeline-long-")
	if err != nil {
		return false, fmt.Errorf("-keep: %w", err)
	}
	fmt.Fprintln(os.Stderr, "The logs and each second's figures go to", l.keep)

	s, err := b.startSite(ctx, b.own)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, s.stop()) }()

	late, err := s.run(ctx, l.load, l.observe)
	if err != nil {
		return false, err
	}

	results := l.judge(late)
	return allMet(results), l.publish(b, results)
}

// checkSpace rejects a run that would fill the disk.
func (l *longRun) checkSpace(dir string) error {
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		return fmt.Errorf("-dir %s: %w", dir, err)
	}

	// After a node's start, its ids and their records stay for a further window.
	payments, entries := min(l.length, 2*l.window).Seconds(), min(l.length, ledgerRetention).Seconds()
	needed := float64(l.rate) * (payments*paymentBytes + entries*entryBytes)
	if free := float64(disk.Bavail) * float64(disk.Bsize); free < needed {
		return fmt.Errorf("the run needs %.0f GB, and %s has %.0f; choose another -dir", needed/1e9, dir, free/1e9)
	}
	return nil
}

// observe records the intervals, and prints each as progress.
func (l *longRun) observe(ctx context.Context, p *pipeline) (err error) {
	w := &watch{pipeline: p, timeline: &l.seconds, keep: l.keep}
	if err := w.start(ctx, l.traceAbove); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.stop()) }()

	fmt.Fprintln(os.Stderr, intervalsHeader)
	began, previous := time.Now(), time.Duration(0)

	for n := range l.count() {
		now := interval{span: span{first: time.Now().Unix()}}
		if k := slices.IndexFunc(l.kills, func(k kill) bool { return k.interval == n }); k >= 0 {
			now.killed = l.kills[k].victim
			if err := l.kills[k].do(p, ctx); err != nil {
				return fmt.Errorf("kill %s: %w", now.killed, err)
			}
		}

		if err := p.pass(ctx, previous+l.length/time.Duration(l.count())-time.Since(began)); err != nil {
			return err
		}
		now.last, now.end = time.Now().Unix(), time.Since(began)
		now.length, previous = now.end-previous, now.end

		if err := now.measure(w); err != nil {
			return err
		}
		l.intervals = append(l.intervals, now)
		fmt.Fprintln(os.Stderr, now)
	}
	return nil
}

// calm returns the intervals before the first kill.
func (l *longRun) calm() []interval {
	if len(l.kills) == 0 {
		return l.intervals
	}
	return l.intervals[:l.kills[0].interval]
}

// verdicts are the results of a run, each with one value.
type verdicts []goal.Result

func (v *verdicts) add(bound goal.Bound, area, what string, value float64) {
	*v = append(*v, bound.Judge(area, what, []float64{value}))
}

// judge takes the waits of the payments that were booked after the last interval.
func (l *longRun) judge(late waits) []goal.Result {
	var v verdicts
	booked, last := bookedIn(l.intervals), l.intervals[len(l.intervals)-1]
	v.add(goal.Bound{}, "audit", "payments, each booked once and in order", booked+float64(len(late)))
	v.add(goal.AtLeast(0.99*float64(l.rate)), "rate", perSecond, booked/last.end.Seconds())

	l.judgeBackgroundWork(&v)
	l.judgeSteadiness(&v)
	l.judgeGrowth(&v)

	// A wait belongs to the latest kill before its end.
	for n, k := range l.kills {
		until, longest := len(l.intervals), late.ms(100)
		if n+1 < len(l.kills) {
			until, longest = l.kills[n+1].interval, 0
		}
		for _, i := range l.intervals[k.interval:until] {
			longest = max(longest, i.longest)
		}
		v.add(k.longest, "kill", "longest wait after that of "+k.victim+", s", longest/1000)
	}
	return v
}

func bookedIn(intervals []interval) (booked float64) {
	for _, i := range intervals {
		booked += float64(i.booked)
	}
	return booked
}

func figuresOf(intervals []interval, figure func(interval) float64) (values []float64) {
	for _, i := range intervals {
		values = append(values, figure(i))
	}
	return values
}

// judgeBackgroundWork shows that the time without a fault had the work which could stall a commit.
func (l *longRun) judgeBackgroundWork(v *verdicts) {
	calm := l.calm()
	last := calm[len(calm)-1]

	// Had no id expired, every scrape of the last interval would show at least those that were booked before it.
	remembered, _ := l.seconds.peak(rememberedColumn, last.span)
	expired := max(0, bookedIn(calm[:len(calm)-1])-remembered)
	deleted, _ := l.seconds.peak(deletedColumn, last.span)

	v.add(goal.AtLeast(1), "ids", "files on disk", float64(last.idRuns))
	v.add(goal.AtLeast(1), "ids", "expired, at least", expired)
	v.add(goal.AtLeast(1), "retention", "payments deleted with their segments", deleted)
}

func (l *longRun) judgeSteadiness(v *verdicts) {
	var steady goal.Bound // a run with faults is meant for the top rate, which leaves no room to catch up
	if !l.faults {
		steady = goal.AtMost(unsteadyMax)
	}

	p99s := figuresOf(l.calm(), func(i interval) float64 { return i.p99 })
	median, _, worst := goal.Spread(p99s)
	*v = append(*v, goal.Bound{}.Judge("steady", "p99 of an interval without a fault, ms", p99s))
	v.add(steady, "steady", "the worst of those against the median", worst/median)
}

// judgeGrowth compares the last intervals without a fault with as many early ones. Both lie in the first life of every
// process, since a restart would hide a leak. So would the tables of ids, which peak before the early ones.
func (l *longRun) judgeGrowth(v *verdicts) {
	compared, earlyFrom := l.compared()
	calm := l.calm()
	early, late := calm[earlyFrom:earlyFrom+compared], calm[len(calm)-compared:]

	add := func(what string, figure func(interval) float64) {
		before, _, _ := goal.Spread(figuresOf(early, figure))
		after, _, _ := goal.Spread(figuresOf(late, figure))
		v.add(goal.AtMost(growthMax), "growth", what, after/before)
	}
	add("p50", func(i interval) float64 { return i.p50 })
	add("p99", func(i interval) float64 { return i.p99 })
	add("memory of the largest node", func(i interval) float64 { return i.nodeMiB })
	add("memory of the worker", func(i interval) float64 { return i.workerMiB })
	add("disk use of the largest node", func(i interval) float64 { return i.diskGB })
}

// compared says over how many intervals growth is measured, and where the early ones begin.
func (l *longRun) compared() (intervals, earlyFrom int) { return l.count() / 6, l.count() / 3 }
