package txnroute

import (
	"fmt"
	"maps"
	"slices"

	"sekali/batch"
	"sekali/coord"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
)

// targetsMax bounds the partitions of one message.
const targetsMax = 4096

// flight is the markers of one decision on their way.
type flight struct {
	shard   cluster.TP // the sender's partition of the transaction log
	marker  peer.Marker
	done    func(coord.TP, error)
	order   []cluster.TP
	waiting map[cluster.TP]*target
}

type target struct {
	// names are the participants that stand for the partition. There are two if a journal of Kafka's, which has no topic
	// ids, has registered it before.
	names []coord.TP
	to    addressee
}

// Markers implements coord.Term.Markers for a partition of the transaction log, whose leader epoch is m.CoordEpoch. It
// follows each partition's leader until the marker is committed, and gives up silently when that epoch has ended.
func (r *Router) Markers(shard cluster.TP, tps []coord.TP, m batch.Marker, prepare int64, done func(coord.TP, error)) {
	r.queue.Post(func() {
		f := &flight{shard: shard, done: done, waiting: make(map[cluster.TP]*target, len(tps)), marker: peer.Marker{
			ID: r.nextID(), PID: m.PID, ProducerEpoch: int32(m.Epoch), CoordinatorEpoch: m.CoordEpoch,
			Version: int32(m.Version), Commit: m.Commit, Time: m.Time, Prepare: prepare,
		}}

		v := r.c.View()
		for _, tp := range tps {
			key := cluster.TP{Topic: tp.ID, Partition: tp.Partition}
			// A participant without a topic id is resolved by its name.
			if tp.ID == ([16]byte{}) {
				if t := v.Topic(tp.Topic); t != nil {
					key.Topic = t.ID
				}
			}
			if f.waiting[key] == nil {
				f.waiting[key] = &target{}
				f.order = append(f.order, key)
			}
			f.waiting[key].names = append(f.waiting[key].names, tp)
		}

		r.flights[f.marker.ID] = f
		r.address(v, f.marker.ID, cluster.NoNode)
	})
}

// address sends the markers of a flight, one message to each leader. A target's epoch is read from a view in which the
// sender still coordinates, so a successor addresses the same epoch or a later one (R11). That view also knows every
// topic that was registered, so one that it lacks has been deleted.
func (r *Router) address(v *cluster.View, id int64, again int32) {
	f := r.flights[id]
	if !r.leads(v.Partition(f.shard), f.marker.CoordinatorEpoch) {
		delete(r.flights, id)
		return
	}

	byNode := map[int32][]peer.Target{}
	for _, tp := range f.order {
		t := f.waiting[tp]
		if t == nil {
			continue
		}
		if topic := v.TopicByID(tp.Topic); topic == nil || int(tp.Partition) >= len(topic.Partitions) {
			r.settle(f, tp, coord.ErrGone)
		} else if t.to.moveTo(v.Partition(tp), again) {
			byNode[t.to.node] = append(byNode[t.to.node], peer.Target{TP: tp, Epoch: t.to.epoch})
		}
	}

	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		for targets := range slices.Chunk(byNode[node], targetsMax) {
			m := f.marker
			m.Targets = targets
			r.send(node, &peer.Replication{Revision: int64(v.Rev()), Markers: []peer.Marker{m}})
		}
	}
}

// marked takes a response. Only the epoch that was addressed last counts: the copy sent to it could otherwise arrive
// after the producer's next transaction has begun, at a leader that remembers nothing (R11).
func (r *Router) marked(m *peer.Marked) {
	f := r.flights[m.ID]
	if f == nil {
		return
	}
	t := f.waiting[m.Target.TP]
	if t == nil || t.to.epoch != m.Target.Epoch {
		return
	}

	switch m.Outcome {
	case peer.MarkerCommitted:
		r.settle(f, m.Target.TP, nil)
	case peer.MarkerFenced:
		r.settle(f, m.Target.TP, coord.ErrFenced)
	default:
		r.settle(f, m.Target.TP, fmt.Errorf("on node %d: %s", t.to.node, m.Cause))
	}
}

func (r *Router) settle(f *flight, tp cluster.TP, err error) {
	t := f.waiting[tp]
	delete(f.waiting, tp)
	if len(f.waiting) == 0 {
		delete(r.flights, f.marker.ID)
	}

	for _, name := range t.names {
		f.done(name, err)
	}
}
