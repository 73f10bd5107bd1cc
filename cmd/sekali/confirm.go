package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"sekali/internal/cli/confirm"
	"sekali/internal/mirror/policy"
	"sekali/internal/share"
)

// question is the flag of a command that asks, on a terminal, before it deletes what a group or a queue still needs.
type question struct {
	Yes bool `name:"yes" short:"y" help:"${confirm_yes}"`
}

// survey returns what a command would take from readers. With an error that is the part that could be found out.
type survey func(ctx context.Context, adm *kadm.Client, cl *kgo.Client) (losses []string, _ error)

// asks reports whether the command waits for an answer.
func (q question) asks(io streams) bool { return !q.Yes && attended(io.in, io.out, io.err) }

// ask returns nil if the command may go on. Whoever is not asked gets the same lines.
func (q question) ask(io streams, flags *clientFlags, find survey) error {
	if !q.asks(io) {
		return find.tell(io, flags)
	}

	losses, err := find.run(flags)
	if err != nil {
		return err
	}
	return confirm.Ask(io.in, io.err, losses)
}

// tell prints the losses. It gives up early, so that a coordinator that is down does not hold a script up.
func (find survey) tell(io streams, flags *clientFlags) error {
	brief := survey(func(ctx context.Context, adm *kadm.Client, cl *kgo.Client) ([]string, error) {
		ctx, cancel := whileListing(ctx)
		defer cancel()
		return find(ctx, adm, cl)
	})

	losses, err := brief.run(flags)
	confirm.Show(io.err, losses)
	return err
}

// run returns the losses, after a line on what it could not find out. It has a client of its own, so that neither the
// survey nor the time which a person takes counts towards the --timeout of the change.
func (find survey) run(flags *clientFlags) (losses []string, _ error) {
	err := flags.adminAndClient(func(ctx context.Context, adm *kadm.Client, cl *kgo.Client) error {
		var unknown error
		losses, unknown = find(ctx, adm, cl)
		if errors.Is(ctx.Err(), context.Canceled) {
			return errors.New("interrupted; nothing was changed")
		}
		if unknown != nil {
			losses = slices.Insert(losses, 0, "Cannot tell all that readers still need: "+
				printable(unwrapShards(unknown).Error()))
		}
		return nil
	})
	return losses, err
}

// attended reports whether a person can be asked. All streams must be terminals, so a command whose input or output a
// script redirects is never held up. Neither is one in the background, which a read would stop.
func attended(streams ...any) bool {
	for _, s := range streams {
		f, ok := fileOf(s)
		if !ok || !term.IsTerminal(int(f.Fd())) {
			return false
		}

		foreground, err := unix.IoctlGetInt(int(f.Fd()), unix.TIOCGPGRP)
		if err == nil && foreground != unix.Getpgrp() {
			return false
		}
	}
	return true
}

// positionsIn returns where groups and queues stand.
func positionsIn(groups ...*describedGroup) (all []confirm.Position) {
	for _, g := range groups {
		reader := "group " + cell(g.Group)
		if g.Type == share.Type {
			reader = "queue " + cell(g.Group)
		}
		if len(g.Members) > 0 {
			reader += " (" + counted(len(g.Members), "member", "members") + ")"
		}

		for _, o := range g.Offsets {
			all = append(all, confirm.Position{Reader: reader, Next: o.Committed, Lag: o.Lag, Holds: g.holds,
				Partition: confirm.Partition{Topic: o.Topic, Number: o.Partition}})
		}
	}

	slices.SortStableFunc(all, func(a, b confirm.Position) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Number, b.Number))
	})
	return all
}

// allPositions returns those of every group and queue that the user may describe, and an error if there are others.
func allPositions(ctx context.Context, cl *kgo.Client) ([]confirm.Position, error) {
	groups, err := describeGroups(ctx, cl, nil)
	for _, g := range groups {
		g.discountDuplicates(ctx, cl)
		g.holds = holdsRetention(ctx, cl, g)
	}
	if err == nil {
		err = checkGroupsListed(ctx, cl)
	}
	return positionsIn(groups...), err
}

// holdsRetention reports false too where the reader's settings cannot be read.
func holdsRetention(ctx context.Context, cl *kgo.Client, g *describedGroup) bool {
	if g.Type != share.Type {
		h, _ := policy.ReadGroupHold(ctx, cl, g.Group)
		return h.On
	}

	settings, _ := policy.ReadQueue(ctx, cl, g.Group, false)
	return strings.EqualFold(settings[share.HoldSetting], "true")
}

// unfinishedIn describes the records among those that go which a reader has not finished.
func unfinishedIn(ctx context.Context, cl *kgo.Client, going map[confirm.Partition]confirm.Going) ([]string, error) {
	if len(going) == 0 {
		return nil, nil
	}
	positions, err := allPositions(ctx, cl)
	return confirm.Records(positions, going), err
}

// isProtected reports false too where the topic's settings cannot be read.
func isProtected(ctx context.Context, adm *kadm.Client, topic string) bool {
	configs, _ := adm.DescribeTopicConfigs(ctx, topic)
	own, _ := configs.On(topic, nil)
	return confirm.Protected(own)
}

// readersOf is the survey of the deletion of topics. It leaves out the protected ones, which the broker keeps.
func readersOf(topics []string) survey {
	return func(ctx context.Context, adm *kadm.Client, cl *kgo.Client) ([]string, error) {
		going := slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { return isProtected(ctx, adm, topic) })
		positions, err := allPositions(ctx, cl)
		positions = slices.DeleteFunc(positions, func(p confirm.Position) bool { return !slices.Contains(going, p.Topic) })
		return confirm.Positions(positions), err
	}
}

// exposedByChange is the survey of a change of settings, for one topic or, without one, for all.
func exposedByChange(flags *clientFlags, change confirm.Change, topic *string) survey {
	return func(ctx context.Context, adm *kadm.Client, cl *kgo.Client) ([]string, error) {
		if len(change.Deleting()) == 0 {
			return nil, nil
		}

		var topics []string
		if topic != nil {
			topics = []string{*topic}
		} else {
			listed, err := adm.ListTopics(ctx)
			if err != nil {
				return nil, err
			}
			topics = listed.Names()
		}

		configs, err := adm.DescribeTopicConfigs(ctx, topics...)
		going := map[confirm.Partition]confirm.Going{}
		for _, t := range configs {
			if t.Err != nil && !isUnknown(t.Err) {
				err = cmp.Or(err, fmt.Errorf("%s: %w", cell(t.Name), t.Err))
			}
			sizes := func() map[int32]int64 { return topicBytes(ctx, *flags, adm, t.Name) }
			err = cmp.Or(err, change.Exposed(ctx, adm, t, sizes, time.Now(), going))
		}

		if len(going) == 0 {
			return nil, err
		}

		positions, unknown := allPositions(ctx, cl)
		return append(confirm.Records(positions, going), confirm.Unread(positions, going)...), cmp.Or(err, unknown)
	}
}

// unfinishedOf is the survey of the deletion of those positions of groups that goes selects. It leaves out the ones
// with nothing left to do, and groups that do not exist.
func unfinishedOf(groups []string, goes func(*describedGroup, confirm.Position) bool) survey {
	return func(ctx context.Context, _ *kadm.Client, cl *kgo.Client) ([]string, error) {
		listed, err := groupQuery{names: groups}.list(ctx, cl)

		var going []confirm.Position
		for _, l := range listed.Sorted() {
			if !slices.Contains(groups, l.Group) {
				continue
			}
			g, failed := describeGroup(ctx, cl, l)
			if failed != nil {
				err = cmp.Or(err, failed)
				continue
			}

			g.discountDuplicates(ctx, cl)
			for _, p := range positionsIn(g) {
				if p.Next >= 0 && p.Lag != 0 && goes(g, p) {
					going = append(going, p)
				}
			}
		}
		return confirm.Positions(going), err
	}
}

// unreached warns that a change of defaults shortens no protected topic, also if it takes an earlier change back.
func unreached(ctx context.Context, adm *kadm.Client, change confirm.Change) (warnings []string) {
	settings := change.Deleting()
	if len(settings) == 0 || change.Source == kmsg.ConfigSourceDynamicTopicConfig {
		return nil
	}

	listed, _ := adm.ListTopics(ctx) // a change needs no right to see them
	configs, _ := adm.DescribeTopicConfigs(ctx, listed.Names()...)
	var names []string
	for _, t := range configs {
		if confirm.Protected(t) {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}

	slices.Sort(names)
	return []string{fmt.Sprintf("protected topics follow %s only where it keeps more, and never back: %.500s",
		strings.Join(settings, " and "), printable(strings.Join(names, ", ")))}
}
