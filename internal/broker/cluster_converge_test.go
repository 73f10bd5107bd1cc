package broker

import (
	"bytes"
	"slices"

	"sekali/internal/cluster"
	"sekali/internal/storage/plog"
)

// converge ends a test of faults. It heals them and starts the nodes that are down. Every ISR must then fill by itself,
// and the replicas of every partition hold the same batches.
func (c *trio) converge() {
	c.t.Helper()
	c.net.Filter(nil)
	c.heal()
	for id, gate := range c.gates {
		if gate != nil && c.nodes[id] == nil {
			c.start(int32(id))
		}
	}
	c.await("full ISRs", func(v *cluster.View) bool {
		n := v.Census()
		return n.LiveNodes == len(c.connected()) && n.Offline == 0 && n.UnderReplicated == 0
	})
	for t := range c.connected()[0].core.View().Topics() {
		for _, p := range t.Partitions {
			eventually(c.t, "equal replicas of "+t.Name, func() bool {
				want, whole := c.stored(p.Replicas[0], p.TP)
				return whole && !slices.ContainsFunc(p.Replicas[1:], func(id int32) bool {
					got, whole := c.stored(id, p.TP)
					return !whole || !bytes.Equal(got, want)
				})
			})
		}
	}
}

// stored returns the committed batches of a replica, and whether it has no others.
func (c *trio) stored(id int32, tp cluster.TP) (all []byte, whole bool) {
	t := c.node(id).store.Catalog().ByID[tp.Topic]
	if t == nil || t.Partitions[tp.Partition] == nil {
		return nil, false
	}
	log := t.Partitions[tp.Partition]
	at := log.Offsets()
	for from := at.Start; from < at.High; {
		var f plog.Fetch
		if log.Read(plog.ReadIn{From: from, BytesMax: 1 << 30, AtLeast1: true}, &f) != nil {
			return nil, false
		}
		raw := bytes.Join(f.Parts, nil)
		f.Release()
		read := batches(c.t, raw)
		if len(read) == 0 {
			return nil, false
		}
		all, from = append(all, raw...), read[len(read)-1].LastOffset()+1
	}
	return all, at.High == at.End
}
