package pipeline

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

// publish prints the rows' results, and saves them with their chart.
func (b *bench) publish(chosen []row, results []goal.Result) error {
	sides := slices.DeleteFunc([]string{ours, withoutIDs, apache, apacheFlushed, release}, func(side string) bool {
		return !slices.ContainsFunc(chosen, func(r row) bool { return slices.Contains(r.sides, side) })
	})

	chart, chartFile := b.chart(chosen), strings.TrimSuffix(b.Destination(), ".md")+".svg"
	charted := len(chart.Groups) > 0 && b.Destination() != ""

	err := b.Publish("The whole pipeline", func(w io.Writer) {
		goal.NewRun(b.command(), b.Sekali, results).Table(w)
		if charted {
			fmt.Fprintf(w, "\n![%s](%s)\n", chart.Title, filepath.Base(chartFile))
		}

		fmt.Fprintf(w, "\n%s\n%s", b.figures.Table(sides), b.method())
		fmt.Fprintf(w, rowsMethod, b.Rounds, b.Turn)
		if slices.ContainsFunc(sides, isKafka) {
			fmt.Fprint(w, kafkaMethod)
		}
		if slices.Contains(sides, release) {
			version, _, _ := strings.Cut(goal.NewRun("", b.released.daemon, nil).Machine, "; ")
			fmt.Fprintf(w, releaseMethod, version)
		}
	})
	if err != nil || !charted {
		return err
	}
	return os.WriteFile(chartFile, chart.SVG(), 0o644)
}

var barLabels = []struct{ side, label string }{
	{ours, "sekali, fsync and message ids"},
	{withoutIDs, "sekali, fsync"},
	{apacheFlushed, "Kafka, fsync"},
	{apache, "Kafka, no fsync (its default)"},
}

// chart shows the throughput of the rows that ran at full speed beside Kafka.
func (b *bench) chart(chosen []row) suite.Chart {
	chart := suite.Chart{Title: "Exactly-once payments a second",
		Caption: fmt.Sprintf("Median and range of %d rounds, on three nodes.", b.Rounds)}

	for _, r := range chosen {
		if r.rate > 0 || !slices.ContainsFunc(r.sides, isKafka) {
			continue
		}

		group := suite.BarGroup{Heading: "Up to " + goal.Short(float64(r.backlog)) + " payments in flight"}
		for _, l := range barLabels {
			if values := b.figures.Of(r.name, perSecond, l.side); values != nil {
				group.Bars = append(group.Bars, suite.Bar{Label: l.label, Ours: !isKafka(l.side), Values: values})
			}
		}
		chart.Groups = append(chart.Groups, group)
	}
	return chart
}

func (b *bench) method() string {
	flushes := "sekali flushes every write and keeps its audit log"
	if b.slow {
		flushes += ", and strace adds 1 ms to each flush"
	}

	return fmt.Sprintf(`Three nodes and all clients share the machine, with TLS, SCRAM and ACLs.
%s.

franz-go sends payments of %d bytes with message ids and %v of linger, for %s accounts in %d partitions.
It sends one in %d twice. One worker process books each in a ledger. A read_committed reader has found every
account's payments there once and in order. A payment's wait lasts from when it was due until that reader saw it.
`, flushes, valueBytes, linger, goal.Short(accounts), partitions, repeatEvery)
}

const rowsMethod = `
The rows "work" run DB.Work on an ordered queue with so many jobs, and "loop" is franz-go's GroupTransactSession.
A row with "at" is offered that many payments a second, and the others have a backlog.
Each side has %d turns of %v on new topics. [The suite's page](../README.md#the-whole-pipeline) has the details.
`

const kafkaMethod = `
Kafka 4.4.0 has no message ids, so its sides and "no-ids" send each payment once and without an id. The side "kafka"
flushes nothing, and "kafka-flush" every write, also to its internal topics. On all sides, the loop's client may
refresh its metadata after 10 ms. With its default of 5 s, it stalls for so long after a retry on Kafka.
`

const releaseMethod = `
The side "release" has the daemon and the Go API of %s.
The targets against it are set for 0.8.0.
`
