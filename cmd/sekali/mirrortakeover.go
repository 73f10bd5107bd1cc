package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"sekali/internal/mirror/source"
	"sekali/internal/mirror/takeover"
	"sekali/internal/mirror/target"
)

type mirrorSwitchCmd struct {
	Name   string       `arg:"" help:"Name of the mirror."`
	Source mirrorSource `embed:""`
	Target mirrorTarget `embed:""`

	Quiet   time.Duration `default:"3s" help:"How long the source's records and group offsets must stay unchanged."`
	Timeout time.Duration `default:"2m" help:"${switch_timeout}"`

	DryRun    bool   `help:"Only show the plan and the group offsets that it removes; the clients may still run."`
	Positions string `enum:",remove,keep" default:"" help:"Remove or keep group offsets that the source lacks."`
	JSON      bool   `name:"json" help:"Print JSON."`
}

// Help is the long help of the command.
func (*mirrorSwitchCmd) Help() string {
	return "Stop the producers and consumers of the mirrored topics first, and leave 'mirror run' running. The " +
		"command waits until the source is quiet and all is copied, and then makes the topics writable."
}

// Run waits for a quiet source and takes over.
func (c *mirrorSwitchCmd) Run(io streams) error {
	if err := target.CheckName(c.Name); err != nil {
		return err
	}
	if c.Quiet < 0 || c.Timeout <= 0 {
		return errors.New("--quiet cannot be negative, and --timeout must be above 0")
	}

	ctx, stop := interruptible()
	defer stop()
	said := &notices{w: io.err}
	tgt, err := mirrorDialer{io: io, timeout: c.Timeout}.target(ctx, c.Target)
	if err != nil {
		return takeoverError(ctx, err)
	}
	defer tgt.Close()
	src, err := mirrorDialer{io, c.Timeout, said.say}.source(ctx, c.Source)
	if err != nil {
		return takeoverError(ctx, err)
	}
	defer src.Close()

	if c.DryRun {
		return c.preview(ctx, io, src, tgt)
	}

	var last string
	var lastAt time.Time
	plan, err := takeover.Switch(ctx, src, tgt, c.Name, takeover.SwitchOptions{Quiet: c.Quiet, Timeout: c.Timeout,
		Positions: takeover.Choice(c.Positions),
		Removing:  func(all []target.GroupPosition) { printPositions(io.err, "sekali: removing", all) },
		Waiting: func(reason string) {
			if reason != last && time.Since(lastAt) >= time.Second {
				last, lastAt = reason, time.Now()
				said.say("waiting: " + reason)
			}
		}})
	if errors.Is(err, takeover.ErrUndecided) {
		return fmt.Errorf("%w\nNothing was changed. %s To see them all, run: sekali mirror switch %s --dry-run%s%s",
			err, choosePositions, c.Name, c.Source.words(), c.Target.words())
	}
	if err != nil && !errors.Is(err, takeover.ErrSourceMoved) {
		return takeoverError(ctx, advisePlan(err, c.Name, c.Target))
	}

	report := takeoverReport{Name: c.Name, Promoted: true, SourceMoved: err != nil, Plan: plan}.withDisk(ctx, tgt)
	return errors.Join(err, report.check(), report.print(io.out, c.JSON))
}

const choosePositions = "With --positions keep, these groups skip the records below their offsets; with --positions " +
	"remove, they start where their clients' reset policy says."

func (c *mirrorSwitchCmd) preview(ctx context.Context, io streams, src *source.Client, tgt *target.Client) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	plan, err := takeover.PreviewSwitch(ctx, src, tgt, c.Name, takeover.Choice(c.Positions))
	if err != nil {
		return takeoverError(ctx, err)
	}
	report := takeoverReport{Name: c.Name, Promoted: plan.AlreadyDone, Plan: plan, ofSwitch: true}.withDisk(ctx, tgt)
	return report.print(io.out, c.JSON)
}

type mirrorPromoteCmd struct {
	Name   string       `arg:"" help:"Name of the mirror."`
	Target mirrorTarget `embed:""`

	Execute    bool          `help:"Do it; without this flag the plan is only shown."`
	AcceptTorn bool          `help:"${promote_torn}"`
	Timeout    time.Duration `default:"2m" help:"How long to try before giving up."`
	JSON       bool          `name:"json" help:"Print JSON."`
}

// Help is the long help of the command.
func (*mirrorPromoteCmd) Help() string {
	return "Writes that the source accepted after the last consistency point are lost. Every transaction is complete " +
		"or absent, and the group offsets match the outputs. Only the target is needed. A failover cannot be undone. " +
		"If it is interrupted, run the same command again. If the source still runs, use 'mirror switch'. " +
		"The plan exits with 0 even if it lists risks."
}

// Run shows the plan of a promotion, or carries it out.
func (c *mirrorPromoteCmd) Run(io streams) error {
	if err := target.CheckName(c.Name); err != nil {
		return err
	}

	ctx, stop := interruptible()
	defer stop()
	tgt, err := mirrorDialer{io: io, timeout: c.Timeout}.target(ctx, c.Target)
	if err != nil {
		return takeoverError(ctx, err)
	}
	defer tgt.Close()

	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	var plan takeover.Plan
	done := sayIfSlow(io.err, promoteNoticeAfter)
	if c.Execute {
		plan, err = takeover.Promote(ctx, tgt, c.Name, c.AcceptTorn)
	} else {
		plan, err = takeover.Preview(ctx, tgt, c.Name)
	}
	done()
	if err != nil {
		return takeoverError(ctx, advisePlan(err, c.Name, c.Target))
	}

	report := takeoverReport{Name: c.Name, Promoted: c.Execute || plan.AlreadyDone, Plan: plan}.withDisk(ctx, tgt)
	return errors.Join(report.check(), report.print(io.out, c.JSON))
}

// promoteNoticeAfter is several times as long as a promotion of a healthy target takes.
const promoteNoticeAfter = 5 * time.Second

// sayIfSlow names the usual causes of a wait, unless done is called first.
func sayIfSlow(w io.Writer, after time.Duration) (done func()) {
	said := &notices{w: w}
	timer := time.AfterFunc(after, func() {
		said.say("still working; a full disk or an offline partition holds a promotion up: see sekali cluster status")
	})
	return func() {
		timer.Stop()
		said.close()
	}
}

// advisePlan ends a refusal with the command that shows what a promotion would lose.
func advisePlan(err error, name string, t mirrorTarget) error {
	if !errors.Is(err, takeover.ErrTorn) {
		return err
	}
	return fmt.Errorf("%w\nA promotion with --accept-torn accepts that. To see its plan, run: sekali mirror promote %s%s",
		err, name, t.words())
}

// takeoverError adds what to do next.
func takeoverError(ctx context.Context, err error) error {
	const repeat = "repeat the command, which finishes whatever it has begun"
	switch {
	case errors.Is(err, target.ErrDiskFull):
		return fmt.Errorf("%w; add space, and %s", target.ErrDiskFull, repeat)
	case errors.Is(ctx.Err(), context.Canceled):
		return errors.New("interrupted; " + repeat)
	case ctx.Err() != nil:
		return fmt.Errorf("not done within --timeout; %s: %s", repeat, reasonOf(err))
	}
	return err
}

// takeoverReport is the output of switch and promote.
type takeoverReport struct {
	Name        string `json:"name"`
	Promoted    bool   `json:"promoted"`
	SourceMoved bool   `json:"source_moved,omitempty"`
	DiskFull    bool   `json:"disk_full,omitempty"`
	takeover.Plan

	ofSwitch bool // it is the preview of one
}

// withDisk notes a full disk. A takeover succeeds on one, since it has a reserve, but the clients have none.
func (r takeoverReport) withDisk(ctx context.Context, tgt *target.Client) takeoverReport {
	ctx, cancel := context.WithTimeout(ctx, promoteNoticeAfter)
	defer cancel()
	o, _ := tgt.Obstruction(ctx, r.Name) // what was done must be reported even if this fails
	r.DiskFull = o.DiskFull
	return r
}

// check fails the takeover of nothing, so that no script goes on to start the clients on an empty target.
func (r takeoverReport) check() error {
	if len(r.Topics) == 0 && r.Promoted {
		return errors.New("the mirror has no topic; check its --topics and its rights on the source")
	}
	return nil
}

func (r takeoverReport) print(w io.Writer, asJSON bool) error {
	if asJSON {
		r.Topics, r.Transactions = neverNull(r.Topics), neverNull(r.Transactions)
		r.Risks, r.BusyGroups = neverNull(r.Risks), neverNull(r.BusyGroups)
		for i, t := range r.Transactions {
			r.Transactions[i].Partitions = neverNull(t.Partitions)
		}
		return printJSON(w, r)
	}

	verb, commit, abort, keep := "would promote", "would commit", "would abort", "would keep"
	if r.Promoted {
		verb, commit, abort, keep = "promoted", "committed", "aborted", "kept"
	}
	if r.AlreadyDone {
		fmt.Fprintf(w, "mirror %s was already promoted; nothing was changed in its topics\n", r.Name)
	} else {
		fmt.Fprintf(w, "%s mirror %s: %s, %s, %s\n", verb, r.Name, counted(len(r.Topics), "topic", "topics"),
			counted(r.Partitions, "partition", "partitions"), counted(r.Groups, "group", "groups"))
	}
	fmt.Fprintln(w, "last cut:", cutText(r.CutTime))
	if len(r.Queues) > 0 {
		fmt.Fprintln(w, "queues:", someNames(r.Queues))
	}

	for _, t := range r.Transactions {
		outcome, kind := abort, "transaction"
		who := fmt.Sprintf("producer %d", t.ProducerID)
		if t.Commit {
			outcome = commit
		} else if t.StaysPrepared {
			outcome = keep
		}
		if t.Prepared {
			kind = "prepared transaction " + cell(t.Token)
		}
		if t.ID != "" {
			who = cell(t.ID) + " (" + who + ")"
		}
		if len(t.Partitions) > 0 {
			who += " in " + someNames(t.Partitions)
		}
		fmt.Fprintf(w, "%s the %s of %s\n", outcome, kind, who)
	}

	r.printOverridden(w, abort)
	for _, note := range r.Notes {
		fmt.Fprintln(w, "note:", printable(note))
	}
	for _, risk := range r.Risks {
		fmt.Fprintln(w, "risk:", printable(risk))
	}
	for _, problem := range r.Problems {
		fmt.Fprintln(w, "problem:", printable(problem))
	}
	_, err := fmt.Fprintln(w, r.nextStep())
	return err
}

func (r takeoverReport) printOverridden(w io.Writer, abort string) {
	keep, remove, leave := "would keep", "would remove", "would leave"
	if r.Promoted {
		keep, remove, leave = "kept", "removed", "left"
	}
	for _, g := range r.Overridden {
		if g.KeptIn == "" {
			fmt.Fprintf(w, "%s records in %s\n", abort, rangeText(g))
		} else {
			fmt.Fprintf(w, "%s records beyond the cut in topic %s: %s\n", keep, g.KeptIn, rangeText(g))
		}
	}

	printPositions(w, remove, r.RemovedPositions)
	printPositions(w, leave, r.RemainingPositions)
	printPositions(w, "could not set", r.UnsetPositions)
	printPositions(w, "undecided:", r.UndecidedPositions)
}

// neverNull makes JSON show an empty list as one.
func neverNull[T any](list []T) []T { return append([]T{}, list...) }

func (r takeoverReport) nextStep() string {
	const unfenced = "Nothing fences the source: keep every client away from it, also if it comes back."
	switch {
	case len(r.Topics) == 0:
		return "No topic was copied, so do not start the clients on the target."
	case r.Promoted && r.DiskFull:
		return "A disk of the target is full, so writes fail: add space before you start the clients.\n" + unfenced
	case r.SourceMoved:
		return "The topics are writable, but may lack the source's last writes. Nothing fences the source."
	case r.Promoted:
		return "The topics are writable; start the clients on the target.\n" + unfenced
	case len(r.BusyGroups) > 0:
		return "Nothing was changed. First stop the members of these groups on the target: " + someNames(r.BusyGroups)
	case len(r.Problems) > 0:
		return "Nothing was changed. These problems can hold a takeover up, so solve them first."
	case len(r.UndecidedPositions) > 0:
		return "Nothing was changed. The undecided positions stop a switch. " + choosePositions
	case r.ofSwitch && len(r.Risks) > 0:
		return "Nothing was changed. A switch waits until these risks are gone."
	case r.ofSwitch:
		return "Nothing was changed; stop the clients, and leave out --dry-run."
	case len(r.Risks) > 0:
		return "Nothing was changed; to accept these risks, add --execute --accept-torn."
	}
	return "Nothing was changed; add --execute."
}
