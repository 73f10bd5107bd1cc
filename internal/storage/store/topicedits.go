package store

import (
	"fmt"

	"sekali/internal/protect"
	"sekali/meta"
)

// EditSettings replaces what is set for a topic by what fn makes of it. fn may change the map it is given, and may be
// called several times. Errors: those of fn, ErrUnknownTopicID, *InvalidConfigError.
func EditSettings(id TopicID, fn func(old map[string]string) (map[string]string, error)) Edit {
	return Edit{func(d *draft) (p planned, err error) {
		s := d.s
		t, c, err := s.resolveUpdate(id, fn)
		if err == nil {
			err = d.checkIDScope(t, c.IDs)
		}
		if err != nil {
			return p, err
		}

		key, set := configPrefix+t.Name, c.Set
		p.conds = []meta.Cond{asRead(d.state, topicPrefix+t.Name), asRead(d.state, key)}
		p.ops = []meta.Op{setOp(key, c.stored())}
		p.committed = func() { s.warnNoEffect(t.Name, t.Config.Set, set) }

		if s.cl != nil {
			p.txn, err = s.shareIDs(d.state, t, set, p.txn)
			return p, err
		}

		rec, err := d.activeRecord(t)
		if err != nil || d.dry {
			return p, err
		}
		noted, err := s.noteFeatures(rec, c)
		if noted != rec {
			p.ops = append(p.ops, meta.Op{Key: topicPrefix + t.Name, Value: encodeRecord(noted)})
		}
		return p, err
	}}
}

// activeRecord returns the record of a topic that is not being deleted.
func (d *draft) activeRecord(t *Topic) (record, error) {
	it, ok := d.state.Get(topicPrefix + t.Name)
	if !ok {
		return record{}, ErrUnknownTopicID
	}
	rec, err := decodeRecord(it)
	if err == nil && (rec.id != t.ID || rec.State != stateActive) {
		err = ErrUnknownTopicID
	}
	return rec, err
}

// growth is the new partitions of a topic.
type growth struct {
	Placement
	config TopicConfig
}

// EditPartitions raises the number of partitions of a topic to total. assignment has the replicas of each new one; nil
// leaves them to Cluster.Place, and a single node ignores them. Errors: ErrUnknownTopic, ErrPartitions, ErrTooMany.
func EditPartitions(name string, total int32, assignment [][]int32) Edit {
	return Edit{func(d *draft) (p planned, err error) {
		t := d.s.cat.Load().ByName[name]
		if t == nil {
			return p, ErrUnknownTopic
		}

		have := int32(len(t.parts))
		if total <= have || total > PartitionsMax {
			return p, fmt.Errorf("%w: the topic has %d, %d were asked for", ErrPartitions, have, total)
		}
		if err := checkIDPartitions(t, total); err != nil {
			return p, err
		}

		more, mapped := int(total-have), mappedBy(total-have, &t.Config)
		for _, g := range d.growths {
			more += int(g.Count)
			mapped += mappedBy(g.Count, &g.config)
		}
		if err := d.s.room(more, mapped); err != nil {
			return p, err
		}

		p.growth = &growth{Placement{Topic: name, ID: t.ID, Internal: t.Internal, First: have, Count: total - have,
			Assignment: assignment, Settings: t.Config.Set, MinISR: t.Config.StatedMinISR()}, t.Config}
		p.txn, err = rewriteAll(d.state, t, d.grownFields(t, total))
		return p, err
	}}
}

// markDeleting is the first step of a deletion. check, if any, sees the settings with which the topic goes.
func markDeleting(id TopicID, check func(*Topic) error) Edit {
	sent := false
	return Edit{func(d *draft) (p planned, err error) {
		t := d.s.cat.Load().ByID[id]
		switch {
		case t == nil && sent: // by this edit after all, or by another at the same time
			return p, nil
		case t == nil:
			return p, ErrUnknownTopicID
		case protect.On(t.Config.Set):
			return p, protect.Deletion(t.Name)
		case check != nil:
			if err := check(t); err != nil {
				return p, err
			}
		}

		sent = true
		p.txn, err = rewrite(d.state, t, "state", stateDeleting)
		p.conds = append(p.conds, asRead(d.state, configPrefix+t.Name))
		return p, err
	}}
}

// freeName is the last step of a deletion on a single node.
func freeName(name string) Edit {
	return Edit{func(d *draft) (p planned, _ error) {
		for _, key := range []string{topicPrefix + name, configPrefix + name} {
			if _, ok := d.state.Get(key); ok {
				p.conds = append(p.conds, asRead(d.state, key))
				p.ops = append(p.ops, meta.Op{Key: key})
			}
		}
		return p, nil
	}}
}
