package pipeline

import (
	"context"
	"errors"
	"time"

	"sekali/bench/goal"
	"sekali/internal/localcluster"
)

const (
	// failoverSecondsMax allows for one transaction that times out, but for no lock that does.
	failoverSecondsMax = 15

	// downtime is how long a killed node stays down. Its roles have moved by then.
	downtime = 5 * time.Second
)

// kill is a SIGKILL at the beginning of an interval, with the start that follows it.
type kill struct {
	interval int
	victim   string
	do       func(*pipeline, context.Context) error
	longest  goal.Bound // of the waits after it, in seconds
}

// killsAmong spreads the kills over the last of so many intervals.
func killsAmong(intervals int) []kill {
	apart, last := max(1, intervals/15), intervals-1
	return []kill{
		{last - 3*apart, "the payments' leader", (*pipeline).killLeader, goal.AtMost(failoverSecondsMax)},
		{last - 2*apart, "the group's coordinator", (*pipeline).killCoordinator, goal.AtMost(failoverSecondsMax)},
		{last - apart, "the worker", (*pipeline).killWorker, goal.Bound{}},
	}
}

// killLeader hits all partitions of the payments, since ids that count in a whole topic need one leader.
func (p *pipeline) killLeader(ctx context.Context) error {
	return p.killNode(ctx, func(ctx context.Context) (*localcluster.Node, error) { return p.Leader(ctx, p.payments, 0) })
}

func (p *pipeline) killCoordinator(ctx context.Context) error {
	return p.killNode(ctx, func(ctx context.Context) (*localcluster.Node, error) { return p.Coordinator(ctx, p.group) })
}

// killNode first waits for the previous victim to catch up, so that there is one fault at a time.
func (p *pipeline) killNode(ctx context.Context, choose func(context.Context) (*localcluster.Node, error)) error {
	asking, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := p.AwaitInSync(asking); err != nil {
		return err
	}

	victim, err := choose(asking)
	if err != nil {
		return err
	}
	return errors.Join(victim.Kill(), p.pass(ctx, downtime), victim.Start())
}

func (p *pipeline) killWorker(context.Context) error {
	p.billing.Kill()
	return p.startWorker()
}
