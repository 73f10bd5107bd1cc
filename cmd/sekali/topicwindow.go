package main

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"

	"sekali/internal/cli/confirm"
	"sekali/internal/clock"
	"sekali/internal/cluster/status"

	"github.com/twmb/franz-go/pkg/kadm"
)

// fillProgressEvery is how often a command says how far the nodes have read a window of message ids.
const fillProgressEvery = 5 * time.Second

// warnOfWindow says what a change means for the topic's message ids, and on a terminal asks if that is a risk. It
// reports whether the nodes will load the ids anew.
func (c *topicAlterCmd) warnOfWindow(io streams, change confirm.Change) (reloads bool, err error) {
	if !change.MeetsWindow() {
		return false, nil
	}

	var window confirm.Window
	var risks []string
	err = c.admin(func(ctx context.Context, adm *kadm.Client) error {
		ctx, cancel := context.WithTimeout(ctx, surveyWait)
		defer cancel()

		described, _ := adm.DescribeTopicConfigs(ctx, c.Name) // the change itself reports what is wrong
		if len(described) == 1 && described[0].Err == nil {
			window = change.Window(described[0].Configs)
		}
		if window.Reloads() {
			risks = window.Risks(topicBytes(ctx, c.clientFlags, adm, c.Name))
		}
		return nil
	})
	if err != nil {
		return false, err
	}
	if window.Reloads() {
		risks = append(risks, c.nodesThatFillNoWindow()...)
	}

	printWarnings(io.err, window.Delays())
	if !c.Yes && attended(io.in, io.out, io.err) {
		return window.Reloads(), confirm.Ask(io.in, io.err, risks)
	}
	printWarnings(io.err, risks)
	return window.Reloads(), nil
}

// nodesThatFillNoWindow has a warning for each node of an earlier release, as far as the status can be had.
func (c *topicAlterCmd) nodesThatFillNoWindow() (warnings []string) {
	s, err := (&clusterStatusCmd{clientFlags: c.clientFlags}).await()
	if err != nil {
		return nil
	}

	upTo060 := regexp.MustCompile(`^v?0\.([0-5]\.|6\.0$)`)
	for _, n := range s.Nodes {
		if n.Version != thisBuild().Version && upTo060.MatchString(n.Version) {
			warnings = append(warnings, fmt.Sprintf("node %d runs %s, and while it leads it may store repeats of the "+
				"records that are already there; finish the upgrade first", n.ID, printable(n.Version)))
		}
	}
	return warnings
}

// awaitWindow returns when the nodes that respond know of the change, and have read the topic's window of message ids.
// The change stands even if that cannot be seen, so a failure is only a warning.
func (c *topicAlterCmd) awaitWindow(io streams) {
	fill := windowFill{topic: c.Name, io: io, clock: clock.Real()}
	survey := clusterStatusCmd{clientFlags: c.clientFlags}

	for !fill.over {
		if err := survey.poll(fill.see); err != nil {
			printWarnings(io.err, []string{"the nodes may still be reading the window of message ids, and tell " +
				"producers to retry until then: " + printable(err.Error())})
			return
		}
		survey.Wait = c.Timeout // from now on a node may restart
	}
}

// windowFill follows the nodes while they read a topic's window of message ids.
type windowFill struct {
	topic string
	io    streams
	clock clock.Clock

	revision int64 // of the metadata, at or after the change
	toldAt   time.Duration
	over     bool
}

// see takes one round of reports, and returns whether the wait is over.
func (w *windowFill) see(reports []*status.Report, _ map[int32]error) bool {
	if w.revision == 0 {
		for _, r := range reports {
			w.revision = max(w.revision, r.Revision)
		}
	}

	w.over = true
	for _, r := range reports {
		if r.NotReady == "" && r.Revision < w.revision {
			w.over = false
		}

		for _, f := range r.Findings {
			if !w.concerns(f) {
				continue
			}

			line := fmt.Sprintf("node %d: %s", r.Node, printable(f.String()))
			if f.Help != "" { // it waits for the operator
				printWarnings(w.io.err, []string{line})
				w.over = true
				return true
			}

			w.over = false
			if now := w.clock.Mono(); now-w.toldAt >= fillProgressEvery {
				w.toldAt = now
				fmt.Fprintln(w.io.err, "sekali:", line)
			}
		}
	}
	return w.over
}

func (w *windowFill) concerns(f status.Finding) bool {
	number, ok := strings.CutPrefix(f.Partition, w.topic+"-")
	return f.Kind == status.KindIDsRebuilding && ok && !strings.Contains(number, "-")
}
