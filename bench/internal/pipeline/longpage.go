package pipeline

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"

	"sekali/bench/goal"
)

const (
	// A shorter run than publishedLength is a trial, which leaves the pages alone.
	publishedLength = 30 * time.Minute

	// The page shows so many of the worst intervals, each with some seconds around its longest wait.
	worstShown, secondsBefore, secondsAfter = 3, 5, 1
)

// page is the file of a run with this worker and these faults.
func (l *longRun) page() string {
	if l.length < publishedLength {
		return ""
	}

	name := "bench/results/pipeline-steady"
	if l.faults {
		name = "bench/results/pipeline-long"
	}
	if l.loop {
		name += "-loop"
	}
	return name + ".md"
}

func (l *longRun) publish(b *bench, results []goal.Result) error {
	title := "The whole pipeline, for long and without a fault"
	if l.faults {
		title = "The whole pipeline, for long and with kills"
	}

	b.Page = l.page()
	return b.Publish(title, func(w io.Writer) {
		goal.NewRun(b.command(), b.Sekali, results).Table(w)
		fmt.Fprintln(w, "\n"+intervalsHeader)
		for _, i := range l.intervals {
			fmt.Fprintln(w, i)
		}

		fmt.Fprintf(w, "\n%s\n", b.method())
		l.writeMethod(w)
		l.writeWorstSeconds(w)
	})
}

func (l *longRun) writeMethod(w io.Writer) {
	worker := fmt.Sprintf("DB.Work with %d jobs on an ordered queue", l.jobs)
	if l.loop {
		worker = "franz-go's GroupTransactSession, as a static member of its group"
	}

	compared, earlyFrom := l.compared()
	fmt.Fprintf(w, longMethod, worker, l.rate, l.window, ledgerRetention, segmentBytes>>20, compared, earlyFrom)

	if l.faults {
		fmt.Fprintf(w, "\nA killed node starts again after %v, and the worker at once.\n", downtime)
	}
	if l.faults && !l.loop {
		fmt.Fprint(w, killedWorkMethod)
	}
}

const longMethod = `The worker is %s. It is offered %d payments a second.
Payments and their ids stay for %v, and the ledger's entries for %v, in segments of %d MiB.

Memory is the anonymous resident size, of the largest node and of the worker. Disk use is that of the largest node.
Growth is the median of the last %d intervals without a fault, against that of as many after the first %d.
The bare flush, the late timer and steal are those of the worst second, as a separate process measured them.
`

const killedWorkMethod = `A transaction that the killed worker left open holds back the whole ledger until it times out.
The payments that it had taken wait for their locks and the backoff, and so do their accounts.
`

// writeWorstSeconds shows what happened before the longest wait of the intervals with the highest p99.
func (l *longRun) writeWorstSeconds(w io.Writer) {
	columns := []string{bookedColumn, longestColumn, flushColumn, oversleepColumn, workColumn, stealColumn, idleColumn}
	for _, c := range changes {
		columns = append(columns, c.ofAllNodes())
	}
	columns = append(columns, scrapeColumn)

	calm := l.calm()
	usual := span{calm[0].first, calm[len(calm)-1].last}
	worst := slices.SortedFunc(slices.Values(calm), func(a, b interval) int { return cmp.Compare(b.p99, a.p99) })

	fmt.Fprint(w, "\n## The worst seconds without a fault\n\n"+
		"[The suite's page](../README.md#what-a-slow-second-waited-for) explains the lines.\n")
	for _, i := range worst[:worstShown] {
		_, second := l.seconds.peak(longestColumn, i.span)
		fmt.Fprintf(w, "\nThe interval until %v, with a p99 of %.0f ms:\n\n", i.end.Round(time.Second), i.p99)
		l.seconds.table(w, columns, usual, span{second - secondsBefore, second + secondsAfter})
	}
}
