package pipeline

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
)

const (
	longPage = "bench/results/pipeline-long.md"
	// A shorter run than publishedLength is a trial, which leaves that page alone.
	publishedLength = 30 * time.Minute

	intervals = 30
	// Growth compares the last intervals before the kills with as many early ones. Both lie in the first life of every
	// process, since a restart would hide a leak. So would the tables of ids, which peak before the early ones.
	compared, earlyFrom = 5, 10
	// growthMax leaves room for the noise between two stretches of one run.
	growthMax = 1.25

	// failoverSecondsMax allows for one transaction that times out, but for no lock that does.
	failoverSecondsMax = 15

	// diskBytesEach is what a payment takes on all nodes, with its id and with room for the ledger.
	diskBytesEach = 1300

	// backlogSeconds of payments may be unbooked before the producers pause, which bounds their memory.
	backlogSeconds = 30
	// downtime is how long a killed node stays down. Its roles have moved by then.
	downtime = 5 * time.Second
)

// kill is a SIGKILL at the beginning of an interval, with the start that follows it.
type kill struct {
	interval int
	victim   string
	do       func(*pipeline, context.Context) error
	longest  goal.Bound // of the waits after it, in seconds
}

var kills = []kill{
	{23, "the payments' leader", (*pipeline).killLeader, goal.AtMost(failoverSecondsMax)},
	{25, "the queue's coordinator", (*pipeline).killCoordinator, goal.AtMost(failoverSecondsMax)},
	{27, "the worker", (*pipeline).killWorker, goal.Bound{}},
}

// longRun holds one rate through the kills, and shows whether latency or memory grow with time.
type longRun struct {
	load
	length    time.Duration
	intervals []interval
}

// interval is a line of the page. Memory and runs are as of its end.
type interval struct {
	end, length        time.Duration
	booked             int
	p50, p99, longest  float64 // ms
	nodeMiB, workerMiB float64
	idRuns             int
	killed             string
}

const intervalsHeader = "| until | payments/s | p50, ms | p99, ms | longest, ms | node, MiB | worker, MiB | " +
	"files of ids | killed |\n|---:|---:|---:|---:|---:|---:|---:|---:|---|"

func (i interval) String() string {
	return fmt.Sprintf("| %v | %.0f | %.0f | %.0f | %.0f | %.0f | %.0f | %d | %s |", i.end.Round(time.Second),
		float64(i.booked)/i.length.Seconds(), i.p50, i.p99, i.longest, i.nodeMiB, i.workerMiB, i.idRuns, i.killed)
}

func (l *longRun) measure(ctx context.Context, b *bench) (met bool, err error) {
	if err := l.checkSpace(b.Dir); err != nil {
		return false, err
	}

	s, err := b.startSite(ctx, b.own)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, s.stop()) }()

	l.backlog = int64(l.rate) * backlogSeconds
	late, err := s.run(ctx, l.load, l.observe)
	if err != nil {
		return false, err
	}

	results := l.judge(late)
	b.Page = ""
	if l.length >= publishedLength {
		b.Page = longPage
	}
	return allMet(results), b.Publish("The whole pipeline, for long and with kills", func(w io.Writer) {
		goal.NewRun(b.command(), b.Sekali, results).Table(w)
		fmt.Fprintln(w, "\n"+intervalsHeader)
		for _, i := range l.intervals {
			fmt.Fprintln(w, i)
		}
		fmt.Fprintf(w, "\n%s"+longMethod, b.method(), l.jobs, l.rate, downtime, compared, earlyFrom)
	})
}

const longMethod = `
The worker is DB.Work with %d jobs on an ordered queue, and is offered %d payments a second. A killed node starts
again after %v, and the worker at once. A transaction that the killed worker left open holds back the whole ledger
until it times out. The payments that it had taken wait for their locks and the backoff, and so do their accounts.

Memory is the anonymous resident size, of the largest node and of the worker. Growth is the median of the last %d
intervals before the kills, against that of as many after the first %d.
`

// checkSpace rejects a run that would fill the disk.
func (l *longRun) checkSpace(dir string) error {
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		return fmt.Errorf("-dir %s: %w", dir, err)
	}

	needed := min(l.length, 2*idsWindow).Seconds() * float64(l.rate) * diskBytesEach
	if free := float64(disk.Bavail) * float64(disk.Bsize); free < needed {
		return fmt.Errorf("the run needs %.0f GB, and %s has %.0f; choose another -dir", needed/1e9, dir, free/1e9)
	}
	return nil
}

// observe records the intervals, and prints each as progress.
func (l *longRun) observe(ctx context.Context, p *pipeline) error {
	fmt.Fprintln(os.Stderr, intervalsHeader)
	p.audit.takeWaits()
	began, previous := time.Now(), time.Duration(0)

	for n := range intervals {
		var now interval
		if k := slices.IndexFunc(kills, func(k kill) bool { return k.interval == n }); k >= 0 {
			now.killed = kills[k].victim
			if err := kills[k].do(p, ctx); err != nil {
				return fmt.Errorf("kill %s: %w", now.killed, err)
			}
		}

		if err := p.pass(ctx, previous+l.length/intervals-time.Since(began)); err != nil {
			return err
		}
		now.end = time.Since(began)
		now.length, previous = now.end-previous, now.end

		if err := now.measure(p); err != nil {
			return err
		}
		l.intervals = append(l.intervals, now)
		fmt.Fprintln(os.Stderr, now)
	}
	return nil
}

func (i *interval) measure(p *pipeline) error {
	booked := p.audit.takeWaits()
	i.booked = len(booked)
	i.p50, i.p99, i.longest = booked.ms(50), booked.ms(99), booked.ms(100)
	i.idRuns = len(p.Files(p.payments + "-*/sekali.ids.run.*"))

	const mib = 1 << 20
	for _, n := range p.Nodes {
		status, err := suite.Status(n.PID())
		if err != nil {
			return fmt.Errorf("node %d: %w", n.ID, err)
		}
		i.nodeMiB = max(i.nodeMiB, float64(status.RssAnon)/mib)
	}

	status, err := suite.Status(p.billing.PID())
	i.workerMiB = float64(status.RssAnon) / mib
	return err
}

// judge takes the waits of the payments that were booked after the last interval.
func (l *longRun) judge(late waits) (results []goal.Result) {
	add := func(bound goal.Bound, area, what string, value float64) {
		results = append(results, bound.Judge(area, what, []float64{value}))
	}

	booked, last := 0, l.intervals[intervals-1]
	for _, i := range l.intervals {
		booked += i.booked
	}
	add(goal.Bound{}, "audit", "payments, each booked once and in order", float64(booked+len(late)))
	add(goal.AtLeast(0.99*float64(l.rate)), "rate", perSecond, float64(booked)/last.end.Seconds())
	add(goal.AtLeast(1), "ids", "files on disk at the end", float64(last.idRuns))

	steady := goal.AtMost(growthMax)
	add(steady, "growth", "p50", l.growth(func(i interval) float64 { return i.p50 }))
	add(steady, "growth", "p99", l.growth(func(i interval) float64 { return i.p99 }))
	add(steady, "growth", "memory of the largest node", l.growth(func(i interval) float64 { return i.nodeMiB }))
	add(steady, "growth", "memory of the worker", l.growth(func(i interval) float64 { return i.workerMiB }))

	// A wait belongs to the latest kill before its end.
	for n, k := range kills {
		until, longest := intervals, late.ms(100)
		if n+1 < len(kills) {
			until, longest = kills[n+1].interval, 0
		}
		for _, i := range l.intervals[k.interval:until] {
			longest = max(longest, i.longest)
		}
		add(k.longest, "kill", "longest wait after that of "+k.victim+", s", longest/1000)
	}
	return results
}

func (l *longRun) growth(figure func(interval) float64) float64 {
	medianBefore := func(end int) float64 {
		var values []float64
		for _, i := range l.intervals[end-compared : end] {
			values = append(values, figure(i))
		}

		median, _, _ := goal.Spread(values)
		return median
	}
	return medianBefore(kills[0].interval) / medianBefore(earlyFrom+compared)
}

// killLeader hits all partitions of the payments, since ids that count in a whole topic need one leader.
func (p *pipeline) killLeader(ctx context.Context) error {
	return p.killNode(ctx, func(ctx context.Context) (*localcluster.Node, error) { return p.Leader(ctx, p.payments, 0) })
}

func (p *pipeline) killCoordinator(ctx context.Context) error {
	return p.killNode(ctx, func(ctx context.Context) (*localcluster.Node, error) { return p.Coordinator(ctx, p.group) })
}

// killNode first waits for the previous victim to catch up, so that there is one fault at a time.
func (p *pipeline) killNode(ctx context.Context, choose func(context.Context) (*localcluster.Node, error)) error {
	asking, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := p.AwaitInSync(asking); err != nil {
		return err
	}

	victim, err := choose(asking)
	if err != nil {
		return err
	}
	return errors.Join(victim.Kill(), p.pass(ctx, downtime), victim.Start())
}

func (p *pipeline) killWorker(context.Context) error {
	p.billing.Kill()
	return p.startWorker()
}
