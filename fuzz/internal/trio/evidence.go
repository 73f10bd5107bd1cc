package trio

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"sekali/internal/cluster"
	"sekali/internal/node"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// evidenceFaults test that a node deletes records when there is evidence, and only then (R18).
var evidenceFaults = []fault{
	{"forgotten topics", (*scene).forgottenTopic},
	{"deletions while a node is down", func(s *scene) {
		s.crash(s.victim, pick(s.r, nil, s.powerCut()), s.lasts)
		s.deleteTopic()
	}},
}

const forgottenPrefix = "forgotten"

// forgottenTopic restarts a node with a replica of a topic that the metadata has never heard of, as it has one after
// the other nodes have gone on from an earlier state.
func (s *scene) forgottenTopic() {
	m := s.victim
	s.crash(m, nil, 0)
	s.mu.Lock()
	disk := m.disk
	s.mu.Unlock()
	ledger, err := store.ReadReplicas(disk, "/data")
	if s.omitted = err != nil; s.omitted {
		return
	}
	var id store.TopicID
	binary.BigEndian.PutUint64(id[:], s.r.Uint64())
	dir := fmt.Sprintf("/data/%s%x-0", forgottenPrefix, id[:8])
	ledger.Copies[store.Replica{ID: id}] = false
	if err := errors.Join(vfs.MkdirAllSync(disk, dir, 0o700), store.WritePartitionID(disk, dir, id),
		vfs.WriteFileAtomic(disk, dir, "00000000000000000000.log", []byte("records")),
		store.WriteReplicas(disk, "/data", ledger)); err != nil {
		s.failf("the forgotten topic was not written: %v", err)
	}
	s.pass(100 * ms)
	names, err := disk.ReadDir("/data") // fails if the machine has died again
	if s.omitted = err != nil || !m.current().call(func(*node.Node) {}); s.omitted {
		return
	}
	if !slices.ContainsFunc(names, func(name string) bool {
		return strings.HasPrefix(name, path.Base(dir)) && !strings.HasSuffix(name, "-delete")
	}) {
		s.failf("node %d has deleted %s without evidence", m.id, dir)
	}
}

// noteStray fails the run for any other topic: the metadata forgets nothing here, so each deletion has its evidence.
func (p *process) noteStray(n store.Notice) {
	if !strings.HasPrefix(n.TP.Topic, forgottenPrefix) && !p.w.droppedWhileOverridden(p.id, n.TP) {
		p.w.failf("node %d finds no evidence for the deletion of %v", p.id, n.TP)
	}
}

// droppedWhileOverridden reports whether a replica was dropped before it could keep what an election had overridden. It
// then gets no tombstone, so that its node sets the copy aside (R24).
func (w *world) droppedWhileOverridden(id int32, tp store.TP) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, v := range slices.Backward(w.views) {
		if key := v.Partition(cluster.TP{Topic: tp.ID, Partition: tp.Partition}); key != nil && key.HasReplica(id) {
			return key.MayHoldOverridden(id)
		}
	}
	return false
}
