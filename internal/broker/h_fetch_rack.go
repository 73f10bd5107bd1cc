package broker

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/broker/fetchsession"
	"sekali/internal/broker/topology"
	"sekali/internal/cluster"
	corenode "sekali/internal/node"
	"sekali/internal/storage/store"
)

// replicaChoice is what a Fetch says about the replicas that may serve it (KIP-392). With the zero value, only the
// leader does. sekali's own clients rely on that, and name no rack.
type replicaChoice struct {
	namesRack bool
	rack      string // empty unless reads by rack are on and a node is in that rack
	debug     bool
}

func (r replicaChoice) allowsFollowers() bool { return r.rack != "" || r.debug }

func (f *fetch) choiceOf(req *kmsg.FetchRequest) replicaChoice {
	switch s := f.c.s; {
	case !s.clustered:
	case replicaID(req) == api.DebugReplica:
		return replicaChoice{debug: true}
	case req.Rack != "":
		return replicaChoice{namesRack: true, rack: s.core.Reads().Rack(req.Rack)}
	}
	return replicaChoice{}
}

func (f *fetch) consumer(t *store.Topic, w *fetchsession.Want) corenode.Consumer {
	return corenode.Consumer{TP: cluster.TP{Topic: t.ID, Partition: w.Partition}, Offset: w.Offset,
		Epoch: w.LeaderEpoch, LastEpoch: w.LastEpoch, Rack: f.choice.rack, Debug: f.choice.debug,
		Sticky: w.LeaderEpoch < 0 && f.c.librdkafka.Load()} // it knows leader epochs from version 2.1 on
}

// servesAsFollower reports whether this node serves a partition of a topic, which may be nil, without leading it.
func (f *fetch) servesAsFollower(t *store.Topic, w *fetchsession.Want) bool {
	if t == nil || !f.choice.allowsFollowers() {
		return false
	}
	_, _, no := f.c.s.core.Reads().AtFollower(f.consumer(t, w))
	return no == nil
}

// chooseReplica revises the result of resolveLed: a leader may redirect the consumer, and a follower may serve it.
func (p *fetchPart) chooseReplica(w *fetchsession.Want, f *fetch) {
	switch reads := f.c.s.core.Reads(); {
	case p.code == kerr.NotLeaderForPartition.Code:
		log, epoch, no := reads.AtFollower(f.consumer(p.topic, w))
		if no != nil {
			p.code = no.Code
			return
		}
		p.log, p.epoch = log, epoch
		p.code = 0
		p.followed = true
		w.Name = p.topic.Name
	case p.readable():
		id := reads.Redirect(f.consumer(p.topic, w), func(v *cluster.View, id int32) bool {
			_, ok := topology.EndpointIn(v, f.c, id)
			return ok
		})
		if id != cluster.NoNode {
			p.redirect = new(id)
			p.readWatermarks()
			f.c.s.metrics.FetchRedirected()
		}
	}
}

// sendBack is the preferred replica of a partition that has an error, or nil.
func (p *fetchPart) sendBack(w *fetchsession.Want, f *fetch) *int32 {
	if f.choice.namesRack && p.code == kerr.NotLeaderForPartition.Code {
		if id := f.c.s.core.Reads().SendBack(f.consumer(p.topic, w)); id != cluster.NoNode {
			return new(id)
		}
	}
	return nil
}
