package cluster

import (
	"context"
	"fmt"

	"sekali/internal/cluster/balance"
)

// Load is the bytes of a node's replicas before and after a plan.
type Load struct {
	Node          int32
	Before, After int64
}

// SpreadBytes is Spread that evens out the bytes of the nodes in place of their numbers of replicas. It waits for the
// nodes' sizes until ctx ends. It also returns ErrAssignment if a node lacks the space for the factor or the racks.
func (a *Agent) SpreadBytes(ctx context.Context, factor int) ([]Move, []Load, error) {
	v := a.view()
	l, err := a.policy.resized(v, factor)
	if err != nil {
		return nil, nil, err
	}
	d, err := a.survey.await(ctx, v)
	if err != nil {
		return nil, nil, err
	}
	return l.spreadBytes(d)
}

func (l *layout) spreadBytes(d disks) (moves []Move, loads []Load, err error) {
	units, before := make([]*balance.Unit, len(l.rows)), map[int32]int64{}
	for i, r := range l.rows {
		units[i] = d.unit(r)
		for _, id := range r.unit[0].Target() {
			before[id] += units[i].Disk
		}
	}

	plan := balance.New(d.nodes(l), units)
	plan.Even()
	if ids := plan.Overfull(); ids != nil {
		return nil, nil, fmt.Errorf("%w: the new replicas would leave less than a tenth of the disk free on the nodes %v",
			ErrAssignment, ids)
	}

	for i, r := range l.rows {
		l.set(r, units[i].Replicas)
	}
	l.balance(leads)

	for _, id := range l.nodes {
		loads = append(loads, Load{id, before[id], plan.Bytes(id)})
	}
	return l.moves(), loads, nil
}
