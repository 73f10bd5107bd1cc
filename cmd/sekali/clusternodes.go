package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/status"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"sekali/internal/wire"
)

const (
	changePause = 250 * time.Millisecond // between the steps of a change
	// changeStepTimeout bounds one step. A node waits for the quorum for less, and then says so.
	changeStepTimeout = 9 * time.Second
)

type clusterRemoveCmd struct {
	clientFlags
	Node   int32 `arg:"" name:"id" help:"The node's id, as cluster status shows it."`
	Cancel bool  `name:"cancel" help:"End a removal under way. Moves that have begun still finish."`
}

// Run returns when the node is gone. If it is interrupted, the replicas go on moving.
func (c *clusterRemoveCmd) Run(io streams) error {
	change := status.Change{Action: status.Remove, Node: c.Node}
	done := "node %d is removed; keep its data until `sekali cluster status` says healthy\n"
	if c.Cancel {
		change.Action = status.Keep
		done = "node %d stays; moves that have begun still finish, and `sekali cluster spread` gives it replicas again\n"
	}
	if err := changeNodes(c.clientFlags, change, io); err != nil {
		return err
	}
	fmt.Fprintf(io.out, done, c.Node)
	return nil
}

type clusterReplaceCmd struct {
	clientFlags
	Node       int32 `arg:"" name:"id" help:"The node's id, as cluster status shows it."`
	AcceptLoss bool  `name:"accept-data-loss" help:"${replace_loss}"`
}

// Run returns when the node's place is vacant.
func (c *clusterReplaceCmd) Run(io streams) error {
	change := status.Change{Action: status.Replace, Node: c.Node, AcceptLoss: c.AcceptLoss}
	if err := changeNodes(c.clientFlags, change, io); err != nil {
		return err
	}
	fmt.Fprintf(io.out, "the place of node %d is vacant; keep what is left of its data until the cluster is "+
		"healthy, and start its successor on a new directory with:\n"+
		"  sekali serve --data DIR --listen 0.0.0.0:9092 --join HOST --peer ADDR --node %[1]d --cluster-secret-file FILE\n",
		c.Node)
	return nil
}

// changeNodes sends a change to one node after the other until it is done. It gives up when none has responded with
// progress for --timeout.
func changeNodes(flags clientFlags, change status.Change, io streams) error {
	ctx, stop := interruptible()
	defer stop()
	addrs, err := otherNodes(ctx, flags, change.Node)
	if err != nil {
		return err
	}

	clk, shown := clock.Real(), ""

	// heard is when a node last reported progress. Such a node is asked again, and after a failure the next one.
	for heard := clk.Mono(); ; clock.SleepUnless(clk, changePause, ctx.Done()) {
		out, err := sendChange(ctx, flags, addrs[0], change)
		_, rejected := errors.AsType[*kerr.Error](err)
		switch {
		case out.Done:
			return nil
		case out.Rejected != "":
			return errors.New(out.Rejected)
		case ctx.Err() != nil:
			return errors.New("interrupted; what has begun goes on, and the same command finishes it")
		case rejected || errors.Is(err, errNoStatus):
			return err
		case err == nil && out.Stalled == "":
			progress := fmt.Sprintf("node %d has %d replicas left to move", change.Node, out.Hosted)
			if len(out.Down) > 0 {
				progress += "; a move that needs a node which is down waits for it, and down are: " + nodesCell(out.Down)
			}
			heard = clk.Mono()
			if progress != shown && out.Hosted > 0 {
				fmt.Fprintln(io.err, progress)
			}
			shown = progress
			continue
		case err == nil:
			err = errors.New(out.Stalled)
		}

		// A short --timeout is extended to one pause for each address.
		if clk.Mono()-heard >= max(flags.Timeout, time.Duration(len(addrs))*changePause) {
			return fmt.Errorf("%s: %w; the same command goes on from here", addrs[0], err)
		}
		addrs = append(addrs[1:], addrs[0])
	}
}

// otherNodes returns the clients' addresses of the nodes, with the live ones first and that of node last.
func otherNodes(ctx context.Context, flags clientFlags, node int32) ([]string, error) {
	cl, err := flags.client()
	if err != nil {
		return nil, err
	}
	seeds, _ := cl.OptValue(kgo.SeedBrokers).([]string)
	cl.Close()

	report, err := (&clusterStatusCmd{clientFlags: flags}).askAny(ctx, seeds)
	if err != nil {
		return nil, err
	}

	var live, rest []string
	for _, m := range report.Members {
		switch {
		case m.Address == "":
		case m.State == status.Live && m.ID != node && m.ID == report.Node: // a frozen node is live until it is fenced
			live = slices.Insert(live, 0, m.Address)
		case m.State == status.Live && m.ID != node:
			live = append(live, m.Address)
		case m.ID != node:
			rest = append(rest, m.Address)
		}
	}
	return slices.Concat(live, seeds, rest), nil
}

func sendChange(ctx context.Context, flags clientFlags, addr string, change status.Change) (status.Outcome, error) {
	var out status.Outcome
	timeout, what := changeStepTimeout, "changing the nodes"
	opts := []kgo.Opt{kgo.SeedBrokers(addr)}
	if change.Action == status.ClaimTier || change.Action == status.PlanClaim {
		timeout, what = claimTimeout, "a claim"
		opts = append(opts, kgo.RequestTimeoutOverhead(claimTimeout))
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cl, err := flags.client(append(opts, kgo.WithContext(ctx))...)
	if err != nil {
		return out, err
	}
	defer cl.Close()

	body, _ := json.Marshal(change) // strings and numbers
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.UnknownTags.Set(status.ChangeTag, body)
	resp, err := req.RequestWith(ctx, cl.SeedBrokers()[0])
	if err != nil {
		return out, err
	}
	if resp.ErrorCode == kerr.ClusterAuthorizationFailed.Code {
		return out, explain(kerr.ClusterAuthorizationFailed, what+" needs the ACL to alter the cluster")
	}

	body, ok := wire.TaggedField(&resp.UnknownTags, status.ChangeTag)
	if !ok {
		return out, fmt.Errorf("%s %w %s", addr, errNoStatus, change.Action)
	}
	err = json.Unmarshal(body, &out)
	return out, err
}
