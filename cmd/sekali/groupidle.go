package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
)

// idleGroups returns the sorted names of the groups that have had neither a member nor a commit for longer than least.
func idleGroups(ctx context.Context, cl *kgo.Client, least time.Duration) (names []string, err error) {
	if least <= 0 {
		return nil, errors.New("--idle must be above 0, such as 30d")
	}
	req := kmsg.NewPtrListGroupsRequest()
	fronttag.Mark(&req.UnknownTags)
	resp, err := req.RequestWith(ctx, cl)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, err
	}
	for _, g := range resp.Groups {
		ms, known := fronttag.UnusedOf(&g.UnknownTags)
		if !known {
			return nil, errors.New("--idle needs a sekali newer than 0.3.0 on every node")
		}
		if ms > least.Milliseconds() {
			names = append(names, g.Group)
		}
	}
	slices.Sort(names)
	return names, nil
}

// groupPruneCmd deletes groups by their age.
type groupPruneCmd struct {
	clientFlags
	changeReport
	Idle    time.Duration `name:"idle" required:"" placeholder:"TIME" help:"Without a member or a commit for this long."`
	Prefix  string        `name:"prefix" help:"Only groups whose names begin with this."`
	Execute bool          `name:"execute" help:"Delete the groups."`
}

// pruneBatch is how many groups are deleted within one timeout.
const pruneBatch = 200

// Run asks for the idle groups anew before each batch, so that one which has been used meanwhile stays.
func (c *groupPruneCmd) Run(io streams) (err error) {
	defer c.finish(io, &err)
	for more := true; more && err == nil; {
		err = c.adminAndClient(func(ctx context.Context, adm *kadm.Client, cl *kgo.Client) error {
			names, err := idleGroups(ctx, cl, c.Idle)
			if err != nil {
				return err
			}
			names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, c.Prefix) })
			more = c.Execute && len(names) > pruneBatch
			switch {
			case len(names) == 0:
				fmt.Fprintln(io.err, "No group has been idle for that long.")
			case c.Execute:
				return c.delete(ctx, io, adm, names[:min(len(names), pruneBatch)])
			default:
				for _, name := range names {
					c.report(io, name, "planned", "would delete %s\n", cell(name))
				}
				fmt.Fprintln(io.err, "A consumer that returns to a deleted group can repeat or skip records.")
				fmt.Fprintln(io.err, "Nothing was changed; to do it, add --execute.")
			}
			return nil
		})
	}
	return err
}

func (c *groupPruneCmd) delete(ctx context.Context, io streams, adm *kadm.Client, names []string) error {
	results, err := adm.DeleteGroups(ctx, names...)
	for _, r := range results.Sorted() {
		if r.Err != nil {
			err = errors.Join(err, fmt.Errorf("delete %s: %w", cell(r.Group), explain(r.Err, r.ErrMessage)))
			continue
		}
		c.report(io, r.Group, "deleted", "deleted %s\n", cell(r.Group))
	}
	return err
}
