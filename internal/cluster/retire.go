package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Reasons why a node's place is left as it is.
var (
	ErrLive    = errors.New("the node is running")
	ErrBusy    = errors.New("another change of the cluster's nodes is under way")
	errHosting = errors.New("the node still has replicas")
)

// Retire takes the next step of removing a node for good, and returns how many replicas are still to be moved off it.
// With none left the roster shows it as leaving, or without it. Its errors wrap ErrBusy or those of Vacate.
func (a *Agent) Retire(ctx context.Context, id int32) (hosted int, err error) {
	if a.view().roster(a.cfg.Nodes).Gone(id) {
		return 0, nil
	}
	if err := a.Vacate(ctx, id); err != nil {
		return 0, err
	}

	err = a.submit(ctx, func(v *View) (*change, error) { return a.policy.retire(v, id) })[0]
	if errors.Is(err, errHosting) {
		return max(a.view().Hosted(id), 1), nil
	}
	return 0, err
}

// retire returns the change that marks an emptied node as leaving, which only one node may be at a time.
func (y policy) retire(v *View, id int32) (*change, error) {
	r := v.roster(y.nodes)
	if r.Gone(id) {
		return nil, nil
	}
	if err := r.Check(id); err != nil {
		return nil, err
	}
	if !v.Vacating(id) || v.Hosted(id) > 0 {
		return nil, errHosting
	}
	if i := slices.IndexFunc(r.Members, func(m Member) bool { return m.Leaving }); i >= 0 {
		return nil, fmt.Errorf("%w: node %d is being removed", ErrBusy, r.Members[i].ID)
	}

	m := r.Member(id)
	m.Leaving = true
	return v.put(RosterKey, r.With(m).Op().Value, vacateKey(id)), nil
}

// Keep lets a node keep the replicas that it still has, unless its removal has come to its last step. Moves that are
// under way finish.
func (a *Agent) Keep(ctx context.Context, id int32) error {
	return a.submit(ctx, func(v *View) (*change, error) {
		r := v.roster(a.cfg.Nodes)
		if r.Member(id).Leaving {
			return nil, fmt.Errorf("%w %d: it holds nothing any more, and its removal cannot be cancelled", ErrUnknownNode, id)
		}
		if err := r.Check(id); err != nil || !v.Vacating(id) {
			return nil, err
		}
		return v.put(vacateKey(id), nil, RosterKey), nil
	})[0]
}

// Abandon declares the data of a node that is down lost: it leaves every ISR (T2), and the roster shows its place as
// vacant. Unless acceptLoss is set, it must not be the last member of an ISR. The errors wrap ErrUnknownNode, ErrLive,
// ErrLastCopy, ErrClosed or the context's.
func (a *Agent) Abandon(ctx context.Context, id int32, acceptLoss bool) error {
	v := a.view()
	if err := a.policy.checkAbandon(v, id, acceptLoss); err != nil {
		return err
	}

	var steps []step // side by side, so that they share transactions; the last step catches what they leave
	for p := range v.Partitions() {
		if p.InISR(id) {
			steps = append(steps, func(v *View) (*change, error) { return dropCopy(v, p.TP, id, acceptLoss), nil })
		}
	}
	_ = a.submit(ctx, steps...)

	return a.submit(ctx, func(v *View) (*change, error) { return a.policy.markVacant(v, id, acceptLoss) })[0]
}

func (y policy) checkAbandon(v *View, id int32, acceptLoss bool) error {
	if err := v.roster(y.nodes).Check(id); err != nil {
		return err
	}
	if v.Live(id) {
		return fmt.Errorf("%w: only a node that is down is replaced; stop node %d first, or move its partitions "+
			"away with `sekali cluster remove %[2]d`", ErrLive, id)
	}
	if last := v.LastCopies(id); len(last) > 0 && !acceptLoss {
		return fmt.Errorf("%w: node %d is the only in-sync replica of %s; start it on its old directory, or give "+
			"those records up with --accept-data-loss", ErrLastCopy, id, Listed(last))
	}
	return nil
}

// dropCopy takes a node that is down out of one ISR, or returns nil.
func dropCopy(v *View, tp TP, id int32, acceptLoss bool) *change {
	p := v.Partition(tp)
	if p == nil || !p.InISR(id) || v.Live(id) {
		return nil
	}

	c, err := giveUp(v, p, id, acceptLoss)
	if err != nil {
		return nil
	}
	c.conds = append(c.conds, v.unchanged(nodeKey(livePrefix, id)))
	return c
}

// markVacant returns the next step of Abandon: it takes the node out of one more ISR, or else marks its place vacant.
func (y policy) markVacant(v *View, id int32, acceptLoss bool) (*change, error) {
	if err := y.checkAbandon(v, id, acceptLoss); err != nil {
		return nil, err
	}

	for p := range v.Partitions() {
		if c := dropCopy(v, p.TP, id, acceptLoss); c != nil {
			return c, nil
		}
	}

	r := v.roster(y.nodes)
	m := r.Member(id)
	if m.Vacant {
		return nil, nil
	}
	m.Vacant = true
	return v.put(RosterKey, r.With(m).Op().Value, nodeKey(livePrefix, id)), nil
}

// LastCopies names the partitions whose ISR has no copy but the node's that is known to be whole or can be compared.
func (v *View) LastCopies(id int32) (names []string) {
	for p := range v.Partitions() {
		if !p.InISR(id) {
			continue
		}

		rest := except(p.ISR, id)
		noneWhole := len(among(rest, p.Damaged)) == len(rest)
		oneUnproven := len(rest) == 1 && !v.Proven(p, rest[0])
		if noneWhole || oneUnproven {
			names = append(names, fmt.Sprint(p.record.Topic, "-", p.TP.Partition))
		}
	}
	slices.Sort(names)
	return names
}

// Listed names the first few of some partitions in a message.
func Listed(names []string) string {
	const shown = 10
	text := strings.Join(names[:min(len(names), shown)], ", ")
	if len(names) > shown {
		text += fmt.Sprintf(" and %d more", len(names)-shown)
	}
	return text
}
