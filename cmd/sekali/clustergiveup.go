package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"sekali/internal/cli/confirm"
	"sekali/internal/cluster"
	"sekali/internal/cluster/status"

	"github.com/dustin/go-humanize"
)

type clusterGiveUpCmd struct {
	clientFlags
	Node       int32 `arg:"" name:"id" help:"The node's id, as cluster status shows it."`
	AcceptLoss bool  `name:"accept-data-loss" help:"Has no effect."`
	DryRun     bool  `help:"Only show the plan."`
	Yes        bool  `short:"y" help:"Continue without asking."`
}

// Run shows the plan, stores the decision, and waits up to --timeout for the elections that it allows.
func (c *clusterGiveUpCmd) Run(io streams) error {
	if err := c.showPlan(io); err != nil || c.DryRun {
		return err
	}

	change := status.Change{Action: status.GiveUp, Node: c.Node}
	if err := changeNodes(c.clientFlags, change, io); err != nil {
		return err
	}
	fmt.Fprintf(io.out, "node %d is given up: partitions no longer wait for it. It may still return.\n", c.Node)

	// An election is due for an offline partition that has an unproven copy in the ISR and waits for no other node.
	due := func(p status.Partition) bool {
		return p.Condition == status.Offline && slices.Contains(p.GivenUp, c.Node) && len(p.Unproven) > 0 &&
			len(p.Awaited) == 0 && !p.Stranded
	}
	offline, watch := 0, clusterStatusCmd{clientFlags: c.clientFlags, Wait: c.Timeout}
	err := watch.poll(func(reports []*status.Report, failures map[int32]error) bool {
		s := status.Merge(reports, failures)
		offline = s.Partitions.Offline
		return !slices.ContainsFunc(s.Unhealthy, due)
	})
	if offline > 0 {
		fmt.Fprintf(io.out, "%s still offline; run: sekali cluster status\n",
			counted(offline, "partition is", "partitions are"))
	}
	return err
}

// showPlan prints what becomes of the partitions that wait for the node. On a terminal it then asks.
func (c *clusterGiveUpCmd) showPlan(io streams) error {
	var s *status.Status
	watch := clusterStatusCmd{clientFlags: c.clientFlags, Wait: c.Timeout}
	err := watch.poll(func(reports []*status.Report, failures map[int32]error) bool {
		s = status.Merge(reports, failures)
		return true
	})
	if err != nil {
		return err
	}

	waiting := 0
	for _, p := range s.Unhealthy {
		waits := slices.Contains(p.Awaited, c.Node) || slices.Contains(p.ISR, c.Node)
		if p.Condition == status.Offline && waits && !slices.Contains(p.GivenUp, c.Node) {
			fmt.Fprintf(io.out, "%s: %s\n", printable(fmt.Sprint(p.Topic, "-", p.Partition)), withoutNode(p, c.Node))
			waiting++
		}
	}

	summary := fmt.Sprintf("%s for node %d", counted(waiting, "listed partition waits", "listed partitions wait"), c.Node)
	if unlisted := s.Partitions.Offline - offlineIn(s.Unhealthy); unlisted > 0 {
		summary += fmt.Sprintf(", and %d more are offline", unlisted)
	}

	if c.DryRun {
		fmt.Fprintf(io.out, "%s. Nothing was changed.\n", summary)
		return nil
	}
	if waiting == 0 || c.Yes || !attended(io.in, io.out, io.err) {
		return nil
	}
	return confirm.Ask(io.in, io.err, []string{summary + ". If its disk is intact, start the node instead."})
}

func offlineIn(partitions []status.Partition) (n int) {
	for _, p := range partitions {
		if p.Condition == status.Offline {
			n++
		}
	}
	return n
}

// withoutNode says what an offline partition can lose if a node is given up.
func withoutNode(p status.Partition, node int32) string {
	gone := func(id int32) bool { return id == node || slices.Contains(p.GivenUp, id) }
	rest := slices.DeleteFunc(slices.Clone(p.ISR), gone)
	if len(rest) == 0 {
		return "would stay offline, since it has no other copy that is in sync; see: sekali cluster elect-stale"
	}

	inSync := status.Partition{Copies: slices.DeleteFunc(slices.Clone(p.Copies), func(c status.Copy) bool {
		return !slices.Contains(rest, c.Node)
	})}
	best, known := inSync.BestCopy()
	if !known || len(inSync.Copies) < len(rest) {
		return fmt.Sprintf("would go on with the best copy of the nodes %s, once they all run; later offsets go, if "+
			"node %d has them", nodesCell(rest), node)
	}
	return fmt.Sprintf("node %d would lead with %s; offsets %d to the end go, if node %d has them", best.Node,
		holding(best), best.End, node)
}

type clusterElectStaleCmd struct {
	clientFlags
	Topic      string  `arg:"" optional:"" help:"By default all topics."`
	Partitions []int32 `name:"partition" short:"p" placeholder:"N" help:"Only these partitions of the topic."`
	Execute    bool    `name:"execute" help:"${elect_stale_execute}"`
	AcceptLoss bool    `name:"accept-data-loss" help:"Has no effect."`
}

// Run prints the plan, and carries it out with --execute. Then it fails if a listed partition stays offline.
func (c *clusterElectStaleCmd) Run(io streams) error {
	if c.Topic == "" && len(c.Partitions) > 0 {
		return errors.New("--partition needs the name of a topic")
	}

	s, err := (&clusterStatusCmd{clientFlags: c.clientFlags}).await()
	if err != nil {
		return err
	}
	if s.Etcd == nil {
		return errors.New("this is a single node, not a cluster")
	}

	var plan []status.Change
	listed := 0
	for _, p := range s.Unhealthy {
		otherTopic := c.Topic != "" && p.Topic != c.Topic
		otherPartition := len(c.Partitions) > 0 && !slices.Contains(c.Partitions, p.Partition)
		if p.Condition != status.Offline || otherTopic || otherPartition {
			continue
		}

		listed++
		name := fmt.Sprint(p.Topic, "-", p.Partition)
		if node := printStalePlan(io.out, printable(name), p, s.Nodes); node != cluster.NoNode {
			plan = append(plan, status.Change{Action: status.ElectStale, Partition: name, Epoch: p.Epoch, Node: node})
		}
	}

	switch {
	case listed == 0:
		fmt.Fprintln(io.out, "no such partition is offline")
		return nil
	case !c.Execute && len(plan) > 0:
		fmt.Fprintln(io.out, "Nothing was changed. With --execute these replicas lead, and new records take the offsets "+
			"that go. A node that has the old ones keeps them in files, and reports the finding `overridden`.")
		return nil
	case !c.Execute:
		return nil
	}
	return c.execute(io, plan, listed)
}

func (c *clusterElectStaleCmd) execute(io streams, plan []status.Change, listed int) error {
	ctx, stop := interruptible()
	defer stop()
	addrs, err := otherNodes(ctx, c.clientFlags, cluster.NoNode)
	if err != nil {
		return err
	}

	for _, change := range plan {
		out, err := sendChange(ctx, c.clientFlags, addrs[0], change)
		if err != nil {
			return err
		}
		outcome := "no election: " + cmp.Or(out.Rejected, out.Stalled)
		if out.Done {
			outcome = fmt.Sprintf("node %d was elected", change.Node)
			listed--
		}
		fmt.Fprintf(io.out, "%s: %s\n", printable(change.Partition), printable(outcome))
	}

	if listed > 0 {
		return fmt.Errorf("%s; see `sekali cluster status`",
			counted(listed, "partition had no election", "partitions had no election"))
	}
	return nil
}

// printStalePlan says what becomes of an offline partition, and returns the node that would lead it, or NoNode.
func printStalePlan(w io.Writer, name string, p status.Partition, nodes []status.Node) int32 {
	if !p.Stranded {
		fmt.Fprintf(w, "%s: left alone, since a copy that is in sync may return; its ISR is %s\n", name, nodesCell(p.ISR))
		return cluster.NoNode
	}
	if i := slices.IndexFunc(nodes, func(n status.Node) bool { return unreported(n, p) }); i >= 0 {
		fmt.Fprintf(w, "%s: left alone, since node %d runs but has not reported its copy, which may be the best; "+
			"wait until its log is open\n", name, nodes[i].ID)
		return cluster.NoNode
	}
	best, ok := p.BestCopy()
	if !ok {
		fmt.Fprintf(w, "%s: left alone, since no running node reports an open copy; its replicas are %s\n", name,
			nodesCell(p.Replicas))
		return cluster.NoNode
	}

	fmt.Fprintf(w, "%s: node %d would lead with %s\n", name, best.Node, holding(best))
	for _, id := range p.Replicas {
		i := slices.IndexFunc(p.Copies, func(c status.Copy) bool { return c.Node == id })
		switch {
		case i < 0:
			fmt.Fprintf(w, "  %s: offsets %d to the end go, if node %d has them; it does not report their number or size\n",
				name, best.End, id)
		case p.Copies[i].End > best.End:
			fmt.Fprintf(w, "  %s: offsets %d to %d go from node %d, which has %s\n", name, best.End, p.Copies[i].End-1, id,
				holding(p.Copies[i]))
		}
	}

	if len(p.ISR) == 0 {
		fmt.Fprintf(w, "  %s: offsets %d to the end were on the in-sync copies, which are lost\n", name, best.End)
	}
	return best.Node
}

// unreported reports whether a node may be running with a copy of the partition about which nothing is known.
func unreported(n status.Node, p status.Partition) bool {
	down := n.State == status.Fenced || n.State == status.Unregistered || slices.Contains(p.GivenUp, n.ID)
	return (n.Responds || !down) && slices.Contains(p.Replicas, n.ID) &&
		!slices.ContainsFunc(p.Copies, func(c status.Copy) bool { return c.Node == n.ID })
}

// holding describes a copy in other words than a range that goes.
func holding(c status.Copy) string {
	if c.End <= c.Start {
		return "no records"
	}
	size := humanize.IBytes(uint64(max(c.Bytes, 0))) //nolint:gosec // not negative
	return fmt.Sprintf("%s, from offset %d up to and including %d", size, c.Start, c.End-1)
}
