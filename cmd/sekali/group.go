package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/base/shell"
	"sekali/internal/share"
)

// groupCmd groups what is asked of consumer groups and done to them.
type groupCmd struct {
	List         groupListCmd     `cmd:"" aliases:"ls" help:"List consumer groups and queues."`
	Describe     groupDescribeCmd `cmd:"" help:"Show members, committed offsets and lag of groups."`
	Settings     groupSettingsCmd `cmd:"" help:"Show the settings of groups."`
	Alter        groupAlterCmd    `cmd:"" help:"Change the settings of a group."`
	Delete       groupDeleteCmd   `cmd:"" aliases:"rm" help:"Delete groups without members, with their offsets."`
	Prune        groupPruneCmd    `cmd:"" help:"Delete groups that are long unused; only lists them without --execute."`
	ResetOffsets groupResetCmd    `cmd:"" help:"Set committed offsets; only shows them without --execute."`

	DeleteOffsets groupDeleteOffsetsCmd `cmd:"" help:"Delete the offsets of a topic; only shows them without --execute."`
}

// groupListCmd lists groups.
type groupListCmd struct {
	clientFlags
	States []string `name:"state" help:"${group_state}"`
	Types  []string `name:"type" help:"Only this type (classic, consumer or share); may be repeated."`
	Wide   bool     `name:"wide" short:"w" aliases:"lag" help:"Also the number of members, and the lag."`
	JSON   bool     `name:"json" help:"JSON instead of a table."`
}

// listedGroup is a line of group list.
type listedGroup struct {
	Group        string `json:"group"`
	Type         string `json:"type"`
	State        string `json:"state"`
	ProtocolType string `json:"protocol_type"`
}

// Run prints name, type and state of every group.
func (c *groupListCmd) Run(io streams) error {
	if err := errors.Join(oneOf("--type", c.Types, "classic", "consumer", "share"), oneOf("--state", c.States, "Empty",
		"Stable", "PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling", "Dead")); err != nil {
		return err
	}
	return c.withClient(func(ctx context.Context, cl *kgo.Client) error {
		listed, err := groupQuery{types: c.Types, states: c.States}.list(ctx, cl)
		if err != nil && len(listed) == 0 {
			return err
		}
		head := []string{"GROUP", "TYPE", "STATE", "PROTOCOL-TYPE"}
		if c.Wide {
			head = append(head, "MEMBERS", "LAG")
		}
		type line struct {
			listedGroup
			Base64 string `json:"group_base64,omitempty"`
			*groupLoad
		}
		all, rows := []line{}, [][]string{}
		for _, g := range listed.Sorted() {
			l := line{listedGroup{g.Group, g.GroupType, g.State, g.ProtocolType}, exactName(g.Group), nil}
			row := []string{g.Group, g.GroupType, g.State, orDash(g.ProtocolType)}
			if c.Wide {
				load, failed := loadOfGroup(ctx, cl, g)
				l.groupLoad, row, err = &load, append(row, known(load.Members), known(load.Lag)), errors.Join(err, failed)
			}
			all, rows = append(all, l), append(rows, row)
		}
		if c.JSON {
			return errors.Join(printJSON(io.out, all), err)
		}
		return errors.Join(printTable(io.out, head, rows), err)
	})
}

// groupLoad is what --wide adds to a line of group list; -1 is unknown.
type groupLoad struct {
	Members int64 `json:"members"`
	Lag     int64 `json:"lag"`
}

func loadOfGroup(ctx context.Context, cl *kgo.Client, l kadm.ListedGroup) (groupLoad, error) {
	g, err := describeGroup(ctx, cl, l)
	if err != nil {
		return groupLoad{-1, -1}, fmt.Errorf("describe %s: %w", cell(l.Group), unwrapShards(err))
	}
	g.discountDuplicates(ctx, cl)
	g.addUnread(ctx, cl, false)
	g.markUnknown()
	for _, o := range g.Offsets {
		if o.Error != "" {
			g.Lag = -1
		}
	}
	return groupLoad{int64(len(g.Members)), g.Lag}, g.endsErr
}

// orDash stands in for what is not there, so that a table keeps its columns.
func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// groupDeleteCmd deletes groups.
type groupDeleteCmd struct {
	clientFlags
	changeReport
	Groups    []string `arg:"" name:"group"`
	IfPresent bool     `name:"if-exists" help:"A group that does not exist is no error."`
	DryRun    bool     `name:"dry-run" help:"Only show the offsets that would go."`
	question
}

// What becomes of a program that uses a group after its progress has gone.
const (
	afterGroupDeletion = "Process begins again with the first record at its next start, and a Kafka consumer can " +
		"repeat or skip records, unless reset-offsets sets new offsets before they start"
	afterQueueDeletion = "if the queue is created or begins the topic again, it can repeat or skip records, " +
		"unless reset-offsets --queue sets new starts before that"
)

// positionsOf describes what the deletion of each group takes. One that cannot be read is left out, with an error.
func positionsOf(ctx context.Context, adm *kadm.Client, listed kadm.ListedGroups,
	groups []string) (all map[string]string, err error) {
	all = map[string]string{}
	for _, group := range groups {
		g, exists := listed[group]
		if !exists {
			continue
		}
		offsets, failed := groupOffsets(ctx, adm, group, g.GroupType == share.Type)
		if err = errors.Join(err, failed); failed != nil {
			continue
		}
		var text strings.Builder
		for _, o := range offsets.Sorted() {
			fmt.Fprintf(&text, "%s loses its position in %s-%d, offset %d\n", cell(group), cell(o.Topic), o.Partition, o.At)
		}
		if text.Len() > 0 && g.GroupType == share.Type {
			fmt.Fprintf(&text, "%s: %s\n", cell(group), afterQueueDeletion)
		} else if text.Len() > 0 {
			fmt.Fprintf(&text, "%s: %s\n", cell(group), afterGroupDeletion)
		}
		all[group] = text.String()
	}
	return all, err
}

func (c *groupDeleteCmd) plan(ctx context.Context, io streams, cl *kgo.Client, listed kadm.ListedGroups,
	positions map[string]string) (err error) {
	for _, group := range c.Groups {
		text, exists := positions[group]
		if !exists && !c.IfPresent {
			err = errors.Join(err, fmt.Errorf("delete %s: no such group; see: sekali group list", cell(group)))
		}
		if !exists {
			continue
		}
		if _, isListed := listed[group]; !isListed { // it has only its hold
			c.report(io, group, "planned", "would delete %s\n", cell(group))
			fmt.Fprint(io.err, text)
			continue
		}
		switch why, failed := whyInUse(ctx, cl, listed[group]); {
		case failed != nil:
			err = errors.Join(err, fmt.Errorf("describe %s: %w", cell(group), failed))
		case why != "":
			err = errors.Join(err, notDeleted(group, why))
		default:
			c.report(io, group, "planned", "would delete %s\n", cell(group))
		}
		fmt.Fprint(io.err, text)
	}
	if err == nil {
		fmt.Fprintln(io.err, "Nothing was changed; to do it, leave out --dry-run.")
	}
	return err
}

func notDeleted(group, why string) error {
	return fmt.Errorf("delete %s: %s; see: %s", cell(group), why, shell.Command("sekali group describe", group))
}

// Run deletes each group, and says so with the offsets that it had.
func (c *groupDeleteCmd) Run(io streams) (err error) {
	defer c.finish(io, &err)
	if !c.DryRun {
		if err := c.ask(io, &c.clientFlags, c.survey); err != nil {
			return err
		}
	}

	return c.adminAndClient(func(ctx context.Context, adm *kadm.Client, cl *kgo.Client) error {
		listed, unlisted := groupQuery{names: c.Groups}.list(ctx, cl) // a deletion does not need the right to read them
		positions, err := positionsOf(ctx, adm, listed, c.Groups)
		for group, topics := range c.released(ctx, cl, listed) {
			for _, line := range releaseWarning(group, topics) {
				positions[group] += line + "\n"
			}
		}

		printWarnings(io.err, runningWorkers(ctx, cl, listed, c.Groups))

		if err = errors.Join(unlisted, err); c.DryRun && err != nil {
			return err
		} else if c.DryRun {
			return c.plan(ctx, io, cl, listed, positions)
		}
		answers, err := adm.DeleteGroups(ctx, c.Groups...)
		if err != nil {
			return err
		}
		var errs []error
		for _, a := range answers.Sorted() {
			name := cell(a.Group)
			switch {
			case a.Err == nil:
				c.report(io, a.Group, "deleted", "deleted %s\n", name)
				fmt.Fprint(io.err, positions[a.Group])
			case errors.Is(a.Err, kerr.GroupIDNotFound) && c.IfPresent:
				c.report(io, a.Group, "absent", "%s does not exist\n", name)
			case errors.Is(a.Err, kerr.GroupIDNotFound):
				errs = append(errs, fmt.Errorf("delete %s: no such group; see: sekali group list", name))
			case errors.Is(a.Err, kerr.NonEmptyGroup):
				why := groupBusy
				if queue, _ := isQueue(ctx, cl, a.Group); queue {
					why = whyBusy(ctx, cl, a.Group)
				}
				errs = append(errs, notDeleted(a.Group, why))
			default:
				errs = append(errs, fmt.Errorf("delete %s: %w", name, explain(a.Err, a.ErrMessage)))
			}
		}
		return errors.Join(errs...)
	})
}
