package main

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"sekali/internal/mirror/discard"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"

	"github.com/dustin/go-humanize"
)

type mirrorDiscardCmd struct {
	Topics     []string     `arg:"" name:"topic" help:"Topics of the target."`
	From       []string     `placeholder:"HOST:PORT" help:"${discard_from}"`
	FromConfig string       `placeholder:"FILE" help:"TLS and SASL for the source, as client properties."`
	Target     mirrorTarget `embed:""`

	Execute bool          `help:"Do it; without this flag the plan is only shown."`
	Timeout time.Duration `default:"15s" help:"How long to try to reach each cluster."`
	JSON    bool          `name:"json" help:"Print JSON."`
}

// Help is the long help of the command.
func (*mirrorDiscardCmd) Help() string {
	return "Use it for a copy that has failed, and for a topic that --adopt rejects. The command reads the topic on " +
		"both sides. Records that the source does not have are moved to a topic __mirror.kept.TOPIC.ID, which stays " +
		"until you delete it. An interrupted command can be repeated."
}

// Run shows what goes with each topic, or discards it.
func (c *mirrorDiscardCmd) Run(io streams) (err error) {
	ctx, stop := interruptible()
	defer stop()

	dial, job := mirrorDialer{io: io, timeout: c.Timeout}, discard.Job{}
	job.Target, err = dial.target(ctx, c.Target)
	if err != nil {
		return err
	}
	defer job.Target.Close()
	if len(c.From) > 0 {
		job.Source, err = dial.source(ctx, mirrorSource{c.From, c.FromConfig})
		if err != nil {
			return err
		}
		defer job.Source.Close()
	}

	do, reports := job.Preview, []discardReport{}
	if c.Execute {
		do = job.Execute
	}
	for _, topic := range c.Topics {
		var plan discard.Plan
		if plan, err = do(ctx, topic); err != nil {
			break
		}
		plan.Expired, plan.OnSource = neverNull(plan.Expired), neverNull(plan.OnSource)
		plan.Kept, plan.Positions = neverNull(plan.Kept), neverNull(plan.Positions)
		reports = append(reports, discardReport{c.Execute, plan})
		if !c.JSON {
			reports[len(reports)-1].print(io.out)
		}
	}

	if c.JSON {
		return cmp.Or(err, printJSON(io.out, reports))
	}
	if err == nil && !c.Execute {
		fmt.Fprintln(io.out, "Nothing was changed; add --execute.")
	}
	return err
}

// discardReport is the output for one topic.
type discardReport struct {
	Discarded bool `json:"discarded"`
	discard.Plan
}

func (r discardReport) print(w io.Writer) {
	verb, remove, keep := "would delete", "would remove", "would keep"
	if r.Discarded {
		verb, remove, keep = "deleted", "removed", "kept"
	}

	fmt.Fprintf(w, "%s topic %s on the target\n", verb, cell(r.Topic))
	for _, g := range r.Expired {
		fmt.Fprintf(w, "%s %s, which the source has deleted too\n", verb, rangeText(g))
	}
	for _, g := range r.OnSource {
		fmt.Fprintf(w, "%s %s, which the source has\n", verb, rangeText(g))
	}
	for _, g := range r.Kept {
		fmt.Fprintf(w, "%s %s in topic %s\n", keep, rangeText(g), g.KeptIn)
	}
	if r.Unreadable != "" {
		fmt.Fprintln(w, "lost with the copy:", printable(r.Unreadable))
	}
	printPositions(w, remove, r.Positions)
	if r.Mirror != "" {
		fmt.Fprintf(w, "note: if the source has the topic, mirror %s has no new cut until it is copied anew, "+
			"which needs a working source\n", r.Mirror)
	}
}

func rangeText(r journal.Range) string {
	return fmt.Sprintf("%s-%d, %s (%s)", r.Topic, r.Partition, standby.Range(r.First, r.Last+1),
		humanize.IBytes(uint64(r.Bytes)))
}

func printPositions(w io.Writer, verb string, all []target.GroupPosition) {
	for _, p := range all {
		kind := "group"
		if p.Queue {
			kind = "queue"
		}
		fmt.Fprintf(w, "%s offset %d of %s %s in %s-%d\n", verb, p.Offset, kind, cell(p.Group), p.Topic, p.Partition)
	}
}
