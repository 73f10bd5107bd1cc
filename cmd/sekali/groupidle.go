package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/cli/failfast"
	"sekali/internal/front/fronttag"
)

// groupPruneCmd deletes groups by their age.
type groupPruneCmd struct {
	clientFlags
	changeReport
	Idle    time.Duration `name:"idle" required:"" placeholder:"TIME" help:"${prune_idle}"`
	Prefix  string        `name:"prefix" help:"Only groups whose names begin with this."`
	Execute bool          `name:"execute" help:"Delete the groups and their committed offsets."`
}

// pruneBatch is how many groups are deleted within one timeout.
const pruneBatch = 200

// Run lists the idle groups once: the coordinator checks each again as it deletes it.
func (c *groupPruneCmd) Run(io streams) (err error) {
	defer c.finish(io, &err)
	if c.Idle <= 0 {
		return errors.New("--idle must be above 0, such as 30d")
	}

	var coordinators map[string]int
	err = c.adminAndClient(func(ctx context.Context, _ *kadm.Client, cl *kgo.Client) (err error) {
		coordinators, err = c.list(ctx, cl)
		return err
	})

	switch names := slices.Sorted(maps.Keys(coordinators)); {
	case err != nil:
	case len(names) == 0:
		fmt.Fprintln(io.err, "No group has been idle for that long.")
	case c.Execute:
		for batch := range slices.Chunk(names, pruneBatch) {
			byNode := map[int][]string{}
			for _, name := range batch {
				byNode[coordinators[name]] = append(byNode[coordinators[name]], name)
			}
			err = c.withClient(func(ctx context.Context, cl *kgo.Client) (err error) {
				for _, node := range slices.Sorted(maps.Keys(byNode)) {
					err = errors.Join(err, c.delete(ctx, io, failfast.Node(cl, int32(node)), byNode[node]))
				}
				return err
			})
			if err != nil {
				return err
			}
		}
	default:
		for _, name := range names {
			c.report(io, name, "planned", "would delete %s\n", cell(name))
		}
		fmt.Fprintln(io.err, "A consumer that returns to a deleted group can repeat or skip records.")
		fmt.Fprintln(io.err, "Nothing was changed; to do it, add --execute.")
	}
	return err
}

// list returns the groups to prune, each with its coordinator.
func (c *groupPruneCmd) list(ctx context.Context, cl *kgo.Client) (map[string]int, error) {
	all, err := groupQuery{}.find(ctx, cl)
	if err != nil {
		return nil, err
	}

	found := map[string]int{}
	for name, g := range all {
		ms, known := fronttag.UnusedOf(&g.UnknownTags)
		if !known {
			return nil, errors.New("--idle needs a sekali newer than 0.3.0 on every node")
		}
		if ms > c.Idle.Milliseconds() && strings.HasPrefix(name, c.Prefix) {
			found[name] = int(g.node)
		}
	}
	return found, nil
}

// delete has the node that listed the groups delete those that are still idle. The client's own routing would drop the
// tag with that condition, and could choose a node of a release that ignores it.
func (c *groupPruneCmd) delete(ctx context.Context, io streams, node kmsg.Requestor, names []string) error {
	req := &kmsg.DeleteGroupsRequest{Groups: names}
	fronttag.AttachUnused(&req.UnknownTags, c.Idle.Milliseconds())
	resp, err := req.RequestWith(ctx, node)
	if err != nil {
		return err
	}

	for _, r := range resp.Groups {
		switch failed := kerr.ErrorForCode(r.ErrorCode); {
		case failed == nil, errors.Is(failed, kerr.GroupIDNotFound):
			c.report(io, r.Group, "deleted", "deleted %s\n", cell(r.Group))
		case errors.Is(failed, kerr.NonEmptyGroup):
			c.report(io, r.Group, "kept", "kept %s, which is in use again\n", cell(r.Group))
		case kerr.IsRetriable(failed):
			err = errors.Join(err, fmt.Errorf("delete %s: %w; run the command again", cell(r.Group), explain(failed, "")))
		default:
			err = errors.Join(err, fmt.Errorf("delete %s: %w", cell(r.Group), explain(failed, "")))
		}
	}
	return err
}
