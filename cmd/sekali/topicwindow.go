package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"sekali/internal/base/shell"
	"sekali/internal/cli/confirm"
	"sekali/internal/clock"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/store"

	"github.com/twmb/franz-go/pkg/kadm"
)

// fillProgressEvery is how often a command says how far the nodes have read a window of message ids.
const fillProgressEvery = 5 * time.Second

// warnOfWindow says what a change means for the topic's message ids, and on a terminal asks if that is a risk.
func (c *topicAlterCmd) warnOfWindow(io streams, change confirm.Change) (window confirm.Window, err error) {
	if !change.MeetsWindow() {
		return window, nil
	}

	window, risks, err := surveyWindow(c.clientFlags, c.Name, change)
	if err != nil {
		return window, err
	}

	printWarnings(io.err, window.Delays())
	if c.asks(io) {
		err := confirm.Ask(io.in, io.err, risks)
		c.Yes = err == nil && len(risks) > 0 // the daemon needs that consent too
		return window, err
	}
	printWarnings(io.err, risks)
	return window, nil
}

// surveyWindow returns what a change means for a topic's message ids, and which duplicates it would let in.
func surveyWindow(f clientFlags, topic string, change confirm.Change) (window confirm.Window, risks []string, _ error) {
	err := f.admin(func(ctx context.Context, adm *kadm.Client) error {
		ctx, cancel := context.WithTimeout(ctx, surveyWait)
		defer cancel()

		described, _ := adm.DescribeTopicConfigs(ctx, topic) // the change itself reports what is wrong
		if len(described) == 1 && described[0].Err == nil {
			window = change.Window(described[0].Configs)
		}
		if window.Reloads() {
			starts, _ := adm.ListStartOffsets(ctx, topic) // of the partitions that respond
			ends, _ := adm.ListEndOffsets(ctx, topic)
			risks = slices.Concat(window.Misses(starts, ends), window.MissesBucket(ctx, adm, topic, starts),
				window.Risks(topicBytes(ctx, f, adm, topic)))
		}
		return nil
	})
	return window, risks, err
}

// windowRisks returns the warnings that `topic alter` would give for the same settings of message ids.
func (c *configChange) windowRisks(ops []settingOp) []string {
	ofIDs := func(op settingOp) bool { return strings.HasPrefix(op.Name, store.IDSettingPrefix) }
	if c.Topic == nil || !slices.ContainsFunc(ops, ofIDs) {
		return nil
	}

	_, risks, _ := surveyWindow(c.clientFlags, *c.Topic, c.change(ops)) // the change itself reports what is wrong
	return risks
}

// missingWindow warns if a topic that exists already has less of a window than a command would have given it.
func missingWindow(ctx context.Context, adm *kadm.Client, topic string, asked confirm.Change) []string {
	window := asked.Values[idWindowSetting]
	if window == nil {
		return nil
	}

	described, _ := adm.DescribeTopicConfigs(ctx, topic) // the right to create a topic does not include this
	if len(described) != 1 || described[0].Err != nil || !asked.Window(described[0].Configs).Lengthens() {
		return nil
	}
	return []string{fmt.Sprintf("%s has a shorter window of message ids or none, so it may store repeats; run: %s",
		cell(topic), shell.Command("sekali topic alter", topic, shell.Flag("--set", idWindowSetting+"="+*window)))}
}

// awaitWindow returns when the nodes that respond know of the change, and have read the topic's window of message ids.
// It fails if a node cannot do that, or at an interrupt.
func (c *topicAlterCmd) awaitWindow(io streams, window confirm.Window) error {
	if !window.Reloads() {
		return nil
	}

	fill := windowFill{topic: c.Name, io: io, clock: clock.Real()}
	survey := clusterStatusCmd{clientFlags: c.clientFlags}
	err := fill.await(func() error {
		err := survey.poll(fill.see)
		survey.Wait = c.Timeout // from now on a node may restart
		return err
	})
	if err == nil {
		return nil
	}

	c.report(io, c.Name, "changed", "") // --json lists what was done before an error
	return c.unfilledError(window, err)
}

// unfilledError says in what state a wait that has failed leaves the topic, and how to go back.
func (c *topicAlterCmd) unfilledError(window confirm.Window, cause error) error {
	undo := window.Undo()
	for i, arg := range undo {
		undo[i] = shell.Word(arg)
	}

	done := "The new settings apply"
	if c.Partitions > 0 {
		done = "No partition was added. " + done
	}
	return fmt.Errorf("%w. %s, and %s may reject records with message ids until the nodes have read its window, which "+
		"`sekali cluster status` shows. To go back, run `%s`",
		cause, done, cell(c.Name), shell.Command("sekali topic alter", c.Name, append(undo, "--yes")...))
}

// windowFill follows the nodes while they read a topic's window of message ids.
type windowFill struct {
	topic string
	io    streams
	clock clock.Clock

	revision int64 // of the metadata, at or after the change
	toldAt   time.Duration
	over     bool
	stalled  error // the finding of a node that waits for the operator
}

// await calls poll, which gives reports to see, until the wait is over. A status that cannot be had is only a warning,
// since a user may have the right to alter a topic without that to describe the cluster.
func (w *windowFill) await(poll func() error) error {
	for !w.over {
		err := poll()
		if errors.Is(err, errInterrupted) {
			return err
		}
		if err != nil {
			printWarnings(w.io.err, []string{"the nodes may still be reading the window of message ids, and tell " +
				"producers to retry until then: " + printable(err.Error())})
			return nil
		}
	}
	return w.stalled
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
				w.stalled = errors.New(line)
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
