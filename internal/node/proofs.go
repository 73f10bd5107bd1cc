package node

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"log/slog"
	"path"

	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// stopRecord is the content of store.StopFile: where each copy ended at an orderly stop. A start that finds all of them
// so, and directly follows that run, keeps its proofs (R15).
type stopRecord struct {
	Incarnation string    `json:"incarnation"`
	Copies      []copyEnd `json:"copies"`
	// Ended stands in place of the members above if the stop hands no proofs on, as with a failed copy.
	Ended string `json:"ended,omitempty"`
	CRC   uint32 `json:"crc,omitzero"` // of the record without this member
}

type copyEnd struct {
	Topic     []byte `json:"topic"`
	Partition int32  `json:"partition"`
	Epoch     int32  `json:"epoch"`
	Start     int64  `json:"start"`
	End       int64  `json:"end"`
}

func (r stopRecord) checksum() uint32 {
	r.CRC = 0
	text, _ := json.Marshal(r) // numbers and strings only
	return crc32.Checksum(text, crc32.MakeTable(crc32.Castagnoli))
}

// recordStop writes the stopRecord, if the cluster has proofs and this start is the registered one. Replication must
// have ended, so that no copy changes afterwards.
func (n *Node) recordStop() {
	m, c := n.member, n.cfg.Store
	v, ends := m.view.Load(), m.replicas.Ends()
	self := v.Node(m.NodeID)
	if !v.Verifies() || self == nil || self.Epoch != m.agent.Epoch() {
		return
	}

	r := stopRecord{Incarnation: self.Incarnation}
	if ends == nil {
		r = stopRecord{Ended: self.Incarnation}
	}
	for tp, at := range ends {
		r.Copies = append(r.Copies, copyEnd{tp.Topic[:], tp.Partition, at.LastEpoch, at.Start, at.End})
	}
	r.CRC = r.checksum()

	text, err := json.Marshal(r)
	if err == nil {
		err = vfs.WriteFileAtomic(c.FS, c.Dir, store.StopFile, append(text, '\n'))
	}
	if err != nil {
		n.log.Info("the stop is not recorded; the next start compares its copies with the other nodes", "err", err)
	}
}

// readStop returns the zero record for a missing or damaged file.
func readStop(c store.Config) (r stopRecord) {
	text, err := vfs.ReadFile(c.FS, path.Join(c.Dir, store.StopFile))
	if err != nil || json.Unmarshal(text, &r) != nil || r.CRC != r.checksum() {
		return stopRecord{}
	}
	return r
}

// stoppedInOrder reports whether the directory's latest start ended with an orderly stop. The record outlasts later
// starts, so its presence alone says nothing.
func stoppedInOrder(c store.Config) bool {
	known, _ := readIncarnations(c, slog.New(slog.DiscardHandler)) // the start reports what is wrong with the file
	r := readStop(c)
	return known != nil && known[len(known)-1] == cmp.Or(r.Incarnation, r.Ended)
}

// continued returns the incarnation whose orderly stop left the copies as they are now, or "".
func (n *Node) continued(c store.Config) string {
	r, v := readStop(c), n.member.view.Load()
	for _, was := range r.Copies {
		tp := cluster.TP{Partition: was.Partition}
		copy(tp.Topic[:], was.Topic)
		if !v.Hosts(n.member.NodeID, tp) {
			continue
		}

		log, err := n.store.Partition(store.TP{ID: tp.Topic, Partition: tp.Partition})
		if err != nil {
			return ""
		}
		if at := log.Position(); at.Start != was.Start || at.End != was.End || at.LastEpoch != was.Epoch {
			return ""
		}
	}
	return r.Incarnation
}

func (m *member) spared(tp store.TP) bool { return m.next.Load().Spared(m.NodeID, keyOf(tp)) }

func (m *member) shares(tp store.TP) bool { return m.next.Load().Shares(m.NodeID, keyOf(tp)) }

// haltFindings names the copies that contradict their leaders.
func (n *Node) haltFindings() (all []status.Finding) {
	if n.member == nil {
		return nil
	}

	for _, h := range n.member.replicas.Halts() {
		if h.Unkept {
			all = append(all, status.Finding{
				Kind: status.KindOverridden, Partition: h.Partition,
				Text: fmt.Sprintf("this copy waits, since records that an election may have overridden in it, or that the "+
					"bucket may lack, cannot be set aside (%v)", h.Cause),
				Help: "free some space, or move the partition's directory elsewhere while the node is stopped",
			})
			continue
		}
		all = append(all, status.Finding{
			Kind: status.KindDiverged, Partition: h.Partition,
			Text: fmt.Sprintf("this copy has records that its leader, node %d, lacks, and does not follow (%v)",
				h.Leader, h.Cause),
			Help: "keep this directory and stop the producers; see \"A copy that contradicts its leader\" in docs/cluster.md",
		})
	}
	return all
}
