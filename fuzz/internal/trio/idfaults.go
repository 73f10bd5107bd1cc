package trio

import (
	"encoding/json"
	"fmt"
	"slices"

	"sekali/fuzz/internal/ledger"
	"sekali/internal/storage/store"
	"sekali/meta"
)

// idFaults elect leaders for the topic with message ids one partition at a time, which the controller avoids. Safety
// must not depend on that.
var idFaults = []fault{
	{"split leaderships", withIDs((*scene).splitLeadership)},
	{"lost originals", withIDs((*scene).lostOriginal)},
	{"returning tails", withIDs((*scene).returningTail)},
}

// withIDs casts the machines for the topic. First it parts the leaders once: having gathered them, the controller
// leaves the topic alone for a while.
func withIDs(inject func(s *scene, one, other int32)) func(*scene) {
	return func(s *scene) {
		if s.omitted = !s.script.ids; s.omitted {
			return
		}
		one := s.r.Int32N(ledger.Partitions)
		s.aim(idPlaces[one])
		s.electAlone(one, s.cast[firstFollower])
		s.pass(150 * ms)
		s.aim(idPlaces[one])
		s.electAlone(1-one, s.cast[leader])
		s.pass(50 * ms)
		inject(s, one, 1-one)
	}
}

// electAlone makes a live, proven member of its ISR the leader of one partition.
func (s *scene) electAlone(partition int32, m *machine) {
	key := idPlaces[partition].in(s.truth())
	if key.Leader == m.id || !s.truth().Proven(key, m.id) || slices.Contains(key.Damaged, m.id) ||
		!s.truth().Live(m.id) {
		return
	}
	state, _, err := s.meta.Snapshot(s.ctx)
	if err != nil {
		s.failf("the metadata store fails: %v", err)
		return
	}
	part, _ := state.Get(fmt.Sprintf("part/%v/%d", store.TopicID(key.TP.Topic), partition))
	live, _ := state.Get(fmt.Sprint("live/", m.id))
	var record map[string]any
	if err = json.Unmarshal(part.Value, &record); err == nil {
		record["leader"], record["leader_epoch"] = m.id, key.LeaderEpoch+1
		record["leader_node_epoch"], record["leader_live"] = s.truth().Node(m.id).Epoch, live.Rev
		part.Value, err = json.Marshal(record)
	}
	if err == nil {
		_, err = s.meta.Txn(s.ctx, []meta.Cond{{Key: part.Key, Rev: key.Rev}, {Key: live.Key, Rev: live.Rev}},
			[]meta.Op{{Key: part.Key, Value: part.Value}})
	}
	if err != nil {
		s.failf("the election of node %d in %v fails: %v", m.id, idPlaces[partition], err)
	}
	s.count(splitIDTopics)
	s.pass(10 * ms)
}

// send has a new instance of an application send one message.
func (s *scene) send(partition int32, id ledger.ID, tries int) {
	s.client(func() { s.newSender().deliver(partition, []ledger.ID{id}, tries) })
}

// splitLeadership sends one message to two leaders at once.
func (s *scene) splitLeadership(one, other int32) {
	s.electAlone(one, s.cast[firstFollower])
	s.pass(40 * ms)
	id := s.ids.Fresh()
	s.send(one, id, 5)
	s.send(other, id, 5)
}

// lostOriginal sends a message to both partitions of a leader that is cut off, and takes the first one from it.
func (s *scene) lostOriginal(one, other int32) {
	old, id := s.cast[leader], s.ids.Fresh()
	s.cutOff(old, 100*ms)
	s.send(one, id, 1)
	s.pass(10 * ms)
	s.send(other, id, 5)
	s.pass(10 * ms)
	s.electAlone(one, s.cast[firstFollower])
}

// returningTail sends a message to a leader that is cut off, then to another partition of its successor, and elects the
// first again before it has truncated.
func (s *scene) returningTail(one, other int32) {
	old, heir, id := s.cast[leader], s.cast[firstFollower], s.ids.Fresh()
	s.cutOff(old, 150*ms)
	s.send(one, id, 1)
	s.pass(10 * ms)
	s.electAlone(one, heir)
	s.electAlone(other, heir)
	s.pass(30 * ms)
	s.send(other, id, 5)
	s.pass(20 * ms)
	s.electAlone(one, old)
}
