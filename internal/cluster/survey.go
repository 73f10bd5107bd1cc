package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/balance"
	"sekali/internal/cluster/peer"
)

const (
	surveyEvery = time.Second // the least time between two requests for the nodes' usage
	surveyPoll  = 20 * time.Millisecond

	// Plans leave this part of each disk free, so that they do not stop the producers of the nodes that they fill.
	headroomShare = 10
	unlimited     = 1 << 60
)

// disk is a node's peer.Usage.
type disk struct {
	at    time.Duration // when it arrived
	free  int64         // for new copies
	full  bool
	sizes map[TP]int64
}

// disks is the usage by node.
type disks map[int32]disk

// survey asks the nodes for their usage, and responds to them. Nothing is sent unless a node is making a plan.
type survey struct {
	cfg  *Config
	wake signal

	mu      sync.Mutex
	next    time.Duration // no request is sent before
	askers  []int32
	reports disks
}

// Usage takes a message for which HasUsage holds.
func (a *Agent) Usage(from int32, m *peer.Replication) { a.survey.receive(from, m) }

func (s *survey) receive(from int32, m *peer.Replication) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if m.AsksUsage {
		s.askers = including(s.askers, from)
		s.wake.send()
	}

	for _, u := range m.Usages {
		d := disk{at: s.cfg.Clock.Mono(), free: unlimited, full: u.Free < 0, sizes: make(map[TP]int64, len(u.Sizes))}
		if u.Total > 0 {
			d.free = u.Free - u.Total/headroomShare
		}
		for _, size := range u.Sizes {
			d.sizes[size.TP] = size.Bytes
		}
		s.reports[from] = d
	}
}

func (s *survey) send(to int32, m *peer.Replication) {
	if to == s.cfg.ID {
		s.receive(to, m)
	} else {
		s.cfg.Net.Send(to, m)
	}
}

// respond measures the node's usage and sends it to those who have asked. It has a goroutine of its own, since the
// measurement visits every segment and must not hold up a link.
func (s *survey) respond(ctx context.Context) {
	for s.cfg.Usage != nil {
		select {
		case <-s.wake:
		case <-ctx.Done():
			return
		}

		s.mu.Lock()
		askers := s.askers
		s.askers = nil
		s.mu.Unlock()

		u := s.cfg.Usage()

		// A message has a limited number of entries, so only the largest replicas are reported.
		slices.SortFunc(u.Sizes, func(a, b peer.Size) int { return cmp.Compare(b.Bytes, a.Bytes) })
		u.Sizes = u.Sizes[:min(len(u.Sizes), peer.EntriesMax-1)]
		for _, id := range askers {
			s.send(id, &peer.Replication{Usages: []peer.Usage{u}})
		}
	}
}

// poll asks the live nodes again if that is due. It returns what they have reported since a time, and who has not.
func (s *survey) poll(v *View, since time.Duration) (found disks, silent []int32) {
	s.mu.Lock()
	now := s.cfg.Clock.Mono()
	due := now >= s.next
	if due {
		s.next = now + surveyEvery
	}
	found = maps.Clone(s.reports)
	s.mu.Unlock()

	maps.DeleteFunc(found, func(id int32, d disk) bool { return d.at < since || !v.Live(id) })
	for _, n := range v.nodes {
		if n.Live && due {
			s.send(n.ID, &peer.Replication{AsksUsage: true})
		}
		if _, ok := found[n.ID]; n.Live && !ok {
			silent = append(silent, n.ID)
		}
	}
	return found, silent
}

// await returns a new report of every live node, or ErrNodeDown when ctx ends.
func (s *survey) await(ctx context.Context, v *View) (disks, error) {
	for since := s.cfg.Clock.Mono(); ; {
		found, silent := s.poll(v, since)
		if silent == nil {
			return found, nil
		}
		if !clock.SleepUnless(s.cfg.Clock, surveyPoll, ctx.Done()) {
			return nil, fmt.Errorf("%w, or runs an earlier release: the nodes %v do not report their sizes", ErrNodeDown, silent)
		}
	}
}

// size is that of a partition's largest copy.
func (d disks) size(p *Partition) (bytes int64) {
	for _, id := range p.Replicas {
		bytes = max(bytes, d[id].sizes[p.TP])
	}
	return bytes
}

// unit describes a row to the planner.
func (d disks) unit(r *row) *balance.Unit {
	u := &balance.Unit{Replicas: r.replicas, Holders: r.unit[0].Replicas}
	for _, p := range r.unit {
		u.Disk += d.size(p)
	}
	return u
}

// nodes describes a layout's nodes to the planner. What a replica has yet to copy is not free.
func (d disks) nodes(l *layout) []balance.Node {
	owed := map[int32]int64{}
	for _, r := range l.rows {
		for _, p := range r.unit {
			for _, id := range p.Replicas {
				owed[id] += d.size(p) - d[id].sizes[p.TP]
			}
		}
	}

	nodes := make([]balance.Node, len(l.nodes))
	for i, id := range l.nodes {
		n := l.v.Node(id)
		nodes[i] = balance.Node{
			ID: id, Rack: n.Rack, Closed: d[id].full || n.Draining || l.v.Vacating(id) || slices.Contains(l.cordoned, id),
			Free: d[id].free - owed[id],
		}
	}
	return nodes
}
