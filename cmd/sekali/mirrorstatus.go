package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"sekali/internal/mirror/monitor"
	"sekali/internal/mirror/status"
	"sekali/internal/mirror/target"

	"github.com/dustin/go-humanize"
)

type mirrorStatusCmd struct {
	Name   string       `arg:"" optional:"" help:"Name of the mirror; all mirrors by default."`
	Target mirrorTarget `embed:""`

	Wait time.Duration `placeholder:"DURATION" help:"Wait up to this long for a consistency point with all data so far."`

	Timeout time.Duration `default:"15s" help:"How long to try before giving up."`
	JSON    bool          `name:"json" help:"Print JSON."`
}

// Run prints the status of one mirror or of all.
func (c *mirrorStatusCmd) Run(io streams) error {
	switch err := target.CheckName(c.Name); {
	case c.Wait < 0:
		return errors.New("--wait cannot be negative")
	case c.Name == "" && c.Wait > 0:
		return errors.New("--wait needs the name of a mirror")
	case c.Name != "" && err != nil:
		return err
	}

	ctx, stop := interruptible()
	defer stop()
	all, err := c.read(ctx, io)
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}

	switch {
	case len(all) == 0 && err != nil:
	case len(all) == 0 && !c.JSON:
		fmt.Fprintln(io.out, "There is no mirror. Start one with: sekali mirror run")
	case c.Name != "" && c.JSON:
		err = errors.Join(err, printJSON(io.out, all[0]))
	default:
		err = printDescribed(io, c.JSON, all, err, printMirror)
	}

	for _, s := range all {
		accepted := 0
		if c.Wait > 0 && (s.Loose || s.Unordered) {
			accepted = 1 // either is itself a problem, but --wait asks only whether the copy has caught up
		}
		if err == nil && len(s.Problems) > accepted {
			return exitError{exitFailed}
		}
	}

	copies := func(s status.Status) bool { return s.Phase != status.Promoted }
	if err == nil && !slices.ContainsFunc(all, copies) {
		return exitError{exitFailed} // the output says that there is no standby
	}
	return err
}

// read returns the statuses that it got, also beside an error.
func (c *mirrorStatusCmd) read(ctx context.Context, io streams) ([]status.Status, error) {
	dial := mirrorDialer{io: io, timeout: c.Timeout}
	get := status.Read
	limit, flag := c.Timeout, "--timeout"
	if c.Wait > 0 {
		dial.down = (&notices{w: io.err}).say
		get = waitForCut
		limit, flag = c.Wait, "--wait"
	}

	tgt, err := dial.target(ctx, c.Target)
	if err != nil {
		return nil, err
	}
	defer tgt.Close()

	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	names, all := []string{c.Name}, []status.Status{}
	if c.Name == "" {
		names, err = status.Names(ctx, tgt)
	}
	for _, name := range names {
		s, failed := get(ctx, tgt, name)
		err = errors.Join(err, failed)
		if failed == nil || s.Phase != "" {
			all = append(all, s)
		}
	}

	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("gave up after %v (%s): %s", limit, flag, reasonOf(err))
	}
	return all, err
}

// waitForCut is status.Wait, but passes over a cut that has grown too old during a long catch-up.
func waitForCut(ctx context.Context, tgt *target.Client, name string) (status.Status, error) {
	s, err := status.Wait(ctx, tgt, name)
	if err == nil && s.CutAgeSeconds >= time.Minute.Seconds() {
		return status.Wait(ctx, tgt, name)
	}
	return s, err
}

func printMirror(io streams, s status.Status) error {
	printMirrorSummary(io.out, monitor.ForDisplay(s, time.Now()))

	var rows [][]string
	for _, t := range s.Topics {
		state := "ok"
		if t.Failed != "" {
			state = "failed"
		} else if t.Deleted {
			state = "deleted on the source"
		} else if t.Stalled != "" {
			state = "stalled: " + t.Stalled
		} else if t.Warning != "" {
			state = "ok, but " + t.Warning
		}
		rows = append(rows, []string{t.Name, strconv.Itoa(t.Partitions), strconv.FormatInt(t.Lag, 10), state})
	}
	if len(rows) > 0 && s.Phase != status.Promoted {
		fmt.Fprintln(io.out)
		if err := printTable(io.out, []string{"TOPIC", "PARTITIONS", "LAG", "STATE"}, rows); err != nil {
			return err
		}
	}

	if len(s.PossibleLosses)+len(s.Problems) > 0 {
		fmt.Fprintln(io.out)
	}
	for _, loss := range s.PossibleLosses {
		fmt.Fprintln(io.out, "note:", printable(loss))
	}
	for _, p := range s.Problems {
		fmt.Fprintln(io.out, "problem:", printable(p))
	}
	return nil
}

func printMirrorSummary(w io.Writer, s status.Status) {
	line := func(show bool, name, text string) {
		if show {
			fmt.Fprintf(w, "%-16s%s\n", name, printable(text))
		}
	}
	line(true, "mirror", fmt.Sprintf("%s, %s", s.Name, s.Phase))
	line(s.SourceCluster != "", "source cluster", cell(s.SourceCluster))
	line(!s.Loose, "last cut", cutText(s.CutTime))
	line(s.Loose, "last cut", "none, because of --loose")
	if s.Phase == status.Promoted {
		line(true, "standby", "none: this mirror has ended, and copies nothing")
		return
	}

	line(len(s.Topics) == 0, "topics", "none so far; check --topics and the rights on the source")
	line(s.Obstacle != "", "next cut waits", s.Obstacle)
	line(!s.Updated.IsZero(), "last report", cutText(s.Updated))
	line(true, "lag", humanize.Comma(s.Lag)+" offsets")
	line(s.SecondsLeft >= 1, "time left", "about "+(time.Duration(s.SecondsLeft)*time.Second).String())
	line(true, "copied", fmt.Sprintf("%s offsets, %s, now %s/s", humanize.Comma(s.CopiedOffsets),
		humanize.IBytes(uint64(s.CopiedBytes)), humanize.IBytes(uint64(s.BytesPerSecond))))
	line(true, "journal", humanize.IBytes(uint64(s.JournalBytes)))
	line(s.SkippedOffsets > 0, "skipped", humanize.Comma(s.SkippedOffsets)+" offsets that the source deleted first")
	line(s.ConvertedBatches > 0, "converted", humanize.Comma(s.ConvertedBatches)+" batches of an old message format")
	line(len(s.OutsideTopics) > 0, "outside topics",
		someNames(s.OutsideTopics)+" (in mirrored transactions, but not mirrored)")
	line(len(s.BusyGroups) > 0, "busy groups", someNames(s.BusyGroups)+" (members on the target; offsets not copied)")
}
