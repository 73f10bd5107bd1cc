package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/status"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"sekali/internal/wire"
)

const (
	spreadPause    = 100 * time.Millisecond // between two looks at the moves
	spreadProgress = 2 * time.Second        // between two lines of progress
)

type clusterSpreadCmd struct {
	clientFlags
	Replicas *int   `name:"replicas" placeholder:"N" help:"${spread_replicas}"`
	By       string `name:"by" enum:"count,bytes" default:"count" help:"Even out the replicas by count or by bytes."`
	Parallel int    `name:"parallel" default:"32" help:"Move at most this many partitions at a time."`
	DryRun   bool   `name:"dry-run" help:"Print the whole plan and change nothing."`
	JSON     bool   `name:"json" help:"${spread_json}"`
}

// Run plans once and carries the plan out. It keeps no state: another run plans what is left.
func (c *clusterSpreadCmd) Run(io streams) error {
	tooFewReplicas := c.Replicas != nil && *c.Replicas < 1
	if tooFewReplicas || c.Parallel < 1 {
		return errors.New("--replicas and --parallel must be at least 1")
	}

	ctx, stop := interruptible()
	defer stop()
	cl, err := c.client()
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := c.ping(ctx, cl); err != nil {
		return err
	}

	s := &spreading{clusterSpreadCmd: c, cl: cl, adm: kadm.NewClient(cl), out: io.out, clk: clock.Real()}
	if c.JSON {
		s.out = io.err
	}
	err = s.run(ctx)
	if ctx.Err() != nil {
		return errors.New("interrupted; the moves that have begun go on, and the same command does the rest")
	}

	if c.JSON && err == nil {
		steps := []moveStep{}
		for _, m := range s.planned {
			steps = append(steps, moveStep{planStep{Topic: m.Topic, Partition: m.Partition, Executed: !c.DryRun}, m.From, m.To})
		}
		return printJSON(io.out, steps)
	}
	return err
}

// spreading is one run of the command.
type spreading struct {
	*clusterSpreadCmd
	cl  *kgo.Client
	adm *kadm.Client
	out io.Writer
	clk clock.Clock

	planned      []status.Move
	total, begun int
	shownAt      time.Duration
}

func (s *spreading) run(ctx context.Context) error {
	moves, err := s.plan(ctx)
	if err != nil {
		return err
	}
	s.planned = moves
	if err := s.printPlan(moves); err != nil || s.DryRun {
		return err
	}

	s.total, s.shownAt = len(moves), s.clk.Mono()

	// The plan lists the internal topics first. Their moves end before any other begins.
	first := slices.IndexFunc(moves, func(m status.Move) bool { return !m.Internal })
	if first < 0 {
		first = len(moves)
	}
	for _, phase := range [][]status.Move{moves[:first], moves[first:]} {
		if err := s.carryOut(ctx, phase); err != nil {
			return err
		}
	}

	var elected []election
	err = s.retry(ctx, func(ctx context.Context) (err error) {
		elected, err = electLeaders(ctx, s.adm, kadm.ElectPreferredReplica, nil)
		return err
	})
	if err != nil {
		return err
	}

	fmt.Fprintf(s.out, "done: %s reassigned\n", counted(s.total, "partition", "partitions"))
	return printElections(s.out, elected)
}

// retry repeats a request for --timeout while it fails for a passing reason, such as the restart of a node.
func (s *spreading) retry(ctx context.Context, request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	for {
		err := request(ctx)
		code, coded := errors.AsType[*kerr.Error](err)
		final := coded && !code.Retriable
		if err == nil || final {
			return err
		}
		if !clock.SleepUnless(s.clk, spreadPause, ctx.Done()) {
			return fmt.Errorf("no progress within %v (--timeout); look at `sekali cluster status`, and run the command "+
				"again: %w", s.Timeout, err)
		}
	}
}

func (s *spreading) plan(ctx context.Context) ([]status.Move, error) {
	asked := status.PlanRequest{ByBytes: s.By == "bytes"}
	if s.Replicas != nil {
		asked.Replicas = *s.Replicas
	}
	body, err := json.Marshal(asked)
	if err != nil {
		return nil, err
	}

	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.UnknownTags.Set(status.PlanTag, body)
	resp, err := s.list(ctx, req)
	if err != nil {
		return nil, err
	}

	body, _ = wire.TaggedField(&resp.UnknownTags, status.PlanTag)
	var plan status.Plan
	if json.Unmarshal(body, &plan) != nil {
		return nil, errors.New("the daemon is no node of a sekali cluster, so there is nothing to spread over")
	}
	if asked.ByBytes && len(plan.Loads) == 0 {
		return nil, errors.New("the daemon's release cannot spread by bytes; upgrade every node")
	}
	return plan.Moves, printLoads(s.out, plan.Loads)
}

func (s *spreading) list(ctx context.Context, req *kmsg.ListPartitionReassignmentsRequest) (
	resp *kmsg.ListPartitionReassignmentsResponse, err error) {
	err = s.retry(ctx, func(ctx context.Context) error {
		if resp, err = req.RequestWith(ctx, s.cl); err != nil {
			return err
		}
		return explain(kerr.ErrorForCode(resp.ErrorCode), *cmp.Or(resp.ErrorMessage, new("")))
	})
	return resp, err
}

func (s *spreading) printPlan(moves []status.Move) error {
	var rows [][]string
	copies := 0
	for _, m := range moves {
		copies += len(slices.DeleteFunc(slices.Clone(m.To), func(id int32) bool { return slices.Contains(m.From, id) }))
		if s.DryRun || len(rows) < statusRows {
			rows = append(rows, []string{cell(m.Topic), fmt.Sprint(m.Partition), nodesCell(m.From), nodesCell(m.To)})
		}
	}

	fmt.Fprintf(s.out, "plan: %s to reassign, %s\n", counted(len(moves), "partition", "partitions"),
		counted(copies, "new copy", "new copies"))
	if len(moves) == 0 {
		return nil
	}
	err := printTable(s.out, []string{"TOPIC", "PARTITION", "FROM", "TO"}, rows)
	if more := len(moves) - len(rows); more > 0 {
		fmt.Fprintf(s.out, "and %d more (--dry-run)\n", more)
	}
	return err
}

// carryOut returns when the moves have ended, and all others in the cluster, which may be those of an earlier run.
func (s *spreading) carryOut(ctx context.Context, moves []status.Move) error {
	for ; ctx.Err() == nil; clock.SleepUnless(s.clk, spreadPause, ctx.Done()) {
		resp, err := s.list(ctx, kmsg.NewPtrListPartitionReassignmentsRequest())
		if err != nil {
			return err
		}

		running := 0
		for _, t := range resp.Topics {
			running += len(t.Partitions)
		}
		if running == 0 && len(moves) == 0 {
			return nil
		}

		if others := running - s.begun; others > 0 { // of an earlier run
			s.total += others
			s.begun = running
		}
		s.showProgress(ctx, running)

		// Begin as many moves as --parallel has room for, and more where those of a topic must begin in one request.
		n := min(len(moves), max(s.Parallel-running, 0))
		for n > 0 && n < len(moves) && moves[n].Together && moves[n].Topic == moves[n-1].Topic {
			n++
		}
		if err := s.retry(ctx, func(ctx context.Context) error { return s.begin(ctx, moves[:n]) }); err != nil {
			return err
		}
		moves = moves[n:]
		s.begun += n
	}
	return ctx.Err()
}

func (s *spreading) begin(ctx context.Context, moves []status.Move) error {
	if len(moves) == 0 {
		return nil
	}
	var req kadm.AlterPartitionAssignmentsReq
	for _, m := range moves {
		req.Assign(m.Topic, m.Partition, m.To)
	}

	results, err := s.adm.AlterPartitionAssignments(ctx, req)
	for _, r := range results.Sorted() {
		if r.Err != nil && !errors.Is(r.Err, kerr.UnknownTopicOrPartition) { // deleted since the plan was made
			return fmt.Errorf("partition %d of %s: %w", r.Partition, cell(r.Topic), explain(r.Err, r.ErrMessage))
		}
	}
	return err
}

func (s *spreading) showProgress(ctx context.Context, running int) {
	if running == 0 || s.clk.Mono() < s.shownAt+spreadProgress {
		return
	}

	line := fmt.Sprintf("%d of %d done, %d moving", s.begun-running, s.total, running)
	seeds, _ := s.cl.OptValue(kgo.SeedBrokers).([]string)
	if reports, failures, err := (&clusterStatusCmd{clientFlags: s.clientFlags}).gather(ctx, seeds); err == nil {
		now := status.Merge(reports, failures)
		line += movesSummary(now)
	}
	fmt.Fprintln(s.out, line)
	s.shownAt = s.clk.Mono()
}
