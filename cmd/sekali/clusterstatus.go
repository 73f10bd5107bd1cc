package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"time"

	"sekali/internal/cli/render"
	"sekali/internal/clock"
	"sekali/internal/cluster/status"

	"github.com/dustin/go-humanize"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"sekali/internal/wire"
)

const (
	// statusNodeTimeout bounds the wait for the other nodes once one has responded: a silent one is a finding.
	statusNodeTimeout = 3 * time.Second
	statusPause       = 250 * time.Millisecond // between the rounds of --wait
	statusRows        = 20                     // rows of a table without --all
)

type clusterStatusCmd struct {
	clientFlags
	Wait time.Duration `name:"wait" placeholder:"DURATION" help:"Wait up to this long for the cluster to be healthy."`
	All  bool          `name:"all" help:"List every finding and unhealthy or moving partition, not only 20."`
	JSON bool          `name:"json" help:"JSON instead of tables."`

	extra string // what the reports are to include, such as status.WithTier
}

// Run asks every node and prints the verdict.
func (c *clusterStatusCmd) Run(io streams) error {
	s, err := c.await()
	if err == nil && c.JSON {
		err = printJSON(io.out, s)
	} else if err == nil {
		err = c.print(io.out, s)
	}
	return statusExit(io, err, err == nil && s.Health == status.Healthy)
}

// statusExit ends a command that gives a verdict: with 1 for a bad one, and with 2 if there is none.
func statusExit(io streams, err error, good bool) error {
	switch {
	case err != nil:
		fmt.Fprintln(io.err, "sekali:", printable(err.Error()))
		return exitError{exitUsage}
	case !good:
		return exitError{exitFailed}
	}
	return nil
}

// await gathers the status, again and again until it is healthy or --wait is over.
func (c *clusterStatusCmd) await() (s *status.Status, err error) {
	err = c.poll(func(reports []*status.Report, failures map[int32]error) bool {
		s = status.Merge(reports, failures)
		return s.Health == status.Healthy
	})
	return s, err
}

// poll gathers the nodes' reports until done accepts them or --wait is over.
func (c *clusterStatusCmd) poll(done func([]*status.Report, map[int32]error) bool) error {
	if c.Wait < 0 {
		return errors.New("--wait must not be negative")
	}

	ctx, stop := interruptible()
	defer stop()
	cl, err := c.client()
	if err != nil {
		return err
	}
	seeds, _ := cl.OptValue(kgo.SeedBrokers).([]string)
	cl.Close()

	for clk := clock.Real(); ; {
		reports, failures, err := c.gather(ctx, seeds)
		if ctx.Err() != nil {
			return errInterrupted
		}

		_, rejected := errors.AsType[*kerr.Error](err)
		final := rejected || errors.Is(err, errNoStatus) || errors.Is(err, errSeveralClusters)
		accepted := err == nil && done(reports, failures)
		if accepted || final || clk.Mono() >= c.Wait {
			return err
		}
		clock.SleepUnless(clk, statusPause, ctx.Done())
	}
}

// gather needs no Metadata response, which a node without a quorum does not give: each report names the other nodes.
func (c *clusterStatusCmd) gather(ctx context.Context, seeds []string) ([]*status.Report, map[int32]error, error) {
	first, err := c.askAny(ctx, seeds)
	if err != nil {
		return nil, nil, err
	}

	timeout := min(c.Timeout, statusNodeTimeout)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	reports, failures := []*status.Report{first}, map[int32]error{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, m := range first.Members {
		if m.ID == first.Node {
			continue
		}
		wg.Go(func() {
			r, err := c.askMember(ctx, m, first.ClusterID)
			if errors.Is(err, context.DeadlineExceeded) {
				err = fmt.Errorf("no response from %s within %v", m.Address, timeout)
			}

			mu.Lock()
			defer mu.Unlock()
			failures[m.ID] = err
			if err == nil {
				reports = append(reports, r)
			}
		})
	}

	err = c.checkOneCluster(ctx, seeds)
	wg.Wait()
	return reports, failures, err
}

var errInterrupted = errors.New("interrupted")

var errSeveralClusters = errors.New("the addresses belong to different clusters")

// checkOneCluster compares the addresses that respond before ctx ends.
func (c *clusterStatusCmd) checkOneCluster(ctx context.Context, addrs []string) error {
	if len(addrs) < 2 {
		return nil
	}

	var wg sync.WaitGroup
	reports := make([]*status.Report, len(addrs))
	for i, addr := range addrs {
		wg.Go(func() { reports[i], _ = c.ask(ctx, addr) })
	}
	wg.Wait()

	var found []string
	clusters := map[string]bool{}
	for i, r := range reports {
		if r == nil {
			continue
		}
		cluster := "in cluster " + r.ClusterID
		if r.Etcd == nil { // the directories of one Kafka cluster have one id, and are still unrelated nodes
			cluster = fmt.Sprintf("the single node %d of %s", r.Node, r.ClusterID)
		}
		clusters[cluster] = true
		found = append(found, addrs[i]+" is "+cluster)
	}

	if len(clusters) < 2 {
		return nil
	}
	return fmt.Errorf("%w: %s. A client that is given all of them writes to any one, so each may hold records that the "+
		"others lack: keep every data directory", errSeveralClusters, strings.Join(found, "; "))
}

// askAny returns the first report that any of the addresses sends.
func (c *clusterStatusCmd) askAny(ctx context.Context, addrs []string) (*status.Report, error) {
	var wg sync.WaitGroup
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	reports, errs := make([]*status.Report, len(addrs)), make([]error, len(addrs))
	for i, addr := range addrs {
		wg.Go(func() {
			reports[i], errs[i] = c.ask(ctx, addr)
			if errs[i] == nil {
				cancel()
			}
		})
	}
	wg.Wait()

	for _, r := range reports {
		if r != nil {
			return r, nil
		}
	}

	// A rejection by one node tells the user more than the failure to reach another.
	for _, err := range errs {
		if errors.Is(err, errNoStatus) || errors.Is(err, kerr.ClusterAuthorizationFailed) {
			return nil, err
		}
	}
	return nil, c.unreachable(strings.Join(addrs, ","), errs[0])
}

func (c *clusterStatusCmd) askMember(ctx context.Context, m status.Member, cluster string) (*status.Report, error) {
	if m.Address == "" {
		return nil, errors.New("it has not registered this listener")
	}
	r, err := c.ask(ctx, m.Address)
	if err == nil && (r.Node != m.ID || r.ClusterID != cluster) {
		return nil, fmt.Errorf("its address %s leads to node %d of cluster %s; check its advertised listener",
			m.Address, r.Node, r.ClusterID)
	}
	return r, err
}

var errNoStatus = errors.New("reports no status: it is not sekali, or a version without `sekali cluster`")

func (c *clusterStatusCmd) ask(ctx context.Context, addr string) (*status.Report, error) {
	cl, err := c.client(kgo.SeedBrokers(addr), kgo.WithContext(ctx))
	if err != nil {
		return nil, err
	}
	defer cl.Close()

	req := kmsg.NewPtrDescribeQuorumRequest()
	req.UnknownTags.Set(status.Tag, []byte(c.extra))
	resp, err := req.RequestWith(ctx, cl.SeedBrokers()[0])
	if err != nil {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return nil, err
	}
	if resp.ErrorCode == kerr.ClusterAuthorizationFailed.Code {
		return nil, explain(kerr.ClusterAuthorizationFailed, "the status needs the ACL to describe the cluster")
	}

	body, _ := wire.TaggedField(&resp.UnknownTags, status.Tag)
	r := new(status.Report)
	if json.Unmarshal(body, r) != nil || len(r.Members) == 0 {
		return nil, fmt.Errorf("%s %w", addr, errNoStatus)
	}
	return r, nil
}

func (c *clusterStatusCmd) print(w io.Writer, s *status.Status) error {
	p := s.Partitions
	fmt.Fprintf(w, "cluster     %s\nhealth      %s\n", cell(s.ClusterID), s.Health)
	if e := s.Etcd; e == nil {
		fmt.Fprintln(w, "etcd        not used by a single node")
	} else {
		fmt.Fprintf(w, "controller  %s\netcd        leader %s, term %d, voters %s, learners %s, revision %d, %s of %s\n",
			nodeCell(s.Controller), nodeCell(e.Leader), e.Term, nodesCell(e.Voters), nodesCell(e.Learners), s.Revision,
			humanize.IBytes(uint64(e.Bytes)), humanize.IBytes(uint64(e.Quota)))
		fmt.Fprintf(w, "level       %s\n", levelCell(s.Level))
	}
	fmt.Fprintf(w, "partitions  %d: %d offline, %d below min.insync.replicas, %d under-replicated\n\n",
		p.Total, p.Offline, p.BelowMinISR, p.UnderReplicated)

	var rows [][]string
	for _, n := range s.Nodes {
		rows = append(rows, []string{
			nodeCell(n.ID), orDash(cell(n.Address)), cell(string(n.State)), orDash(cell(n.Etcd)),
			strconv.Itoa(n.Leaders), fmt.Sprintf("%d/%d", n.InSync, n.Replicas), fmt.Sprint(n.Seeding), lagCell(n),
			cell(n.VersionText()), levelCell(n.LevelMax),
		})
	}
	head := []string{"NODE", "ADDRESS", "STATE", "ETCD", "LEADERS", "IN-SYNC", "SEEDING", "LAG", "VERSION", "MAX-LEVEL"}
	if err := printTable(w, head, rows); err != nil {
		return err
	}

	if err := c.printPartitions(w, s); err != nil {
		return err
	}
	if err := c.printMoves(w, s); err != nil {
		return err
	}
	if err := c.printHeal(w, s.Heal); err != nil {
		return err
	}
	if err := c.printFindings(w, s.Findings); err != nil {
		return err
	}
	printProblems(w, s.Problems, s.Warnings)
	return nil
}

func printProblems(w io.Writer, problems, warnings []string) {
	if len(problems)+len(warnings) > 0 {
		fmt.Fprintln(w)
	}
	for _, problem := range problems {
		fmt.Fprintln(w, "!", printable(problem))
	}
	for _, warning := range warnings {
		fmt.Fprintln(w, "warning:", printable(warning))
	}
}

func (c *clusterStatusCmd) printPartitions(w io.Writer, s *status.Status) error {
	var rows [][]string
	for _, p := range s.Unhealthy {
		rows = append(rows, []string{
			cell(p.Topic), fmt.Sprint(p.Partition), cell(string(p.Condition)), nodeCell(p.Leader), nodesCell(p.Replicas),
			isrCell(p.ISR, s.Nodes), fmt.Sprint(p.Lag),
		})
	}
	return c.printFirst(w, []string{"TOPIC", "PARTITION", "CONDITION", "LEADER", "REPLICAS", "ISR", "LAG"}, rows)
}

func (c *clusterStatusCmd) printFindings(w io.Writer, all []status.Finding) error {
	var rows [][]string
	for _, f := range all {
		rows = append(rows, []string{nodeCell(f.Node), cell(f.Kind), f.State(), printable(f.String())})
	}
	return c.printFirst(w, []string{"NODE", "KIND", "STATE", "FINDING"}, rows)
}

// printFirst prints a table of statusRows rows at most, unless --all is given. Without rows it prints nothing.
func (c *clusterStatusCmd) printFirst(w io.Writer, head []string, all [][]string) error {
	if len(all) == 0 {
		return nil
	}

	shown := all
	if !c.All {
		shown = all[:min(len(all), statusRows)]
	}
	fmt.Fprintln(w)
	err := render.UncutTable(w, head, shown)
	if more := len(all) - len(shown); more > 0 {
		fmt.Fprintf(w, "and %d more (--all)\n", more)
	}
	return err
}

// lagCell marks the lag of a node that is down as a lower bound: a leader forgets at a restart what it lacked before.
func lagCell(n status.Node) string {
	if !n.Responds {
		return fmt.Sprint(">=", n.Lag)
	}
	return fmt.Sprint(n.Lag)
}

func levelCell(level int) string {
	if level == 0 {
		return "-"
	}
	return strconv.Itoa(level)
}

func nodeCell(id int32) string {
	if id < 0 {
		return "none"
	}
	return strconv.Itoa(int(id))
}

// isrCell marks the members that are fenced or do not respond, since an ISR can keep a node that has stopped.
func isrCell(isr []int32, nodes []status.Node) string {
	words := make([]string, len(isr))
	for i, id := range isr {
		words[i] = nodeCell(id)
		for _, n := range nodes {
			if n.ID == id && (!n.Responds || n.State == status.Fenced) {
				words[i] += "(down)"
			}
		}
	}
	return orDash(strings.Join(words, ","))
}

func nodesCell(ids []int32) string {
	words := make([]string, len(ids))
	for i, id := range ids {
		words[i] = nodeCell(id)
	}
	return orDash(strings.Join(words, ","))
}
