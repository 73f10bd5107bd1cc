package node

import (
	"fmt"
	"iter"
	"time"

	"sekali/internal/base/shell"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

const (
	// idsUnavailableMin is how long ids may be unavailable without a finding. A start or a failover takes less.
	idsUnavailableMin = 10 * time.Second

	// idsRejectedLapse is how long a rejection counts. It outlasts the pause between a producer's retries.
	idsRejectedLapse = 30 * time.Second

	// idsStillFull is the fill from which a rejection for lack of room keeps counting, although the producers have given
	// up. It is below 1, since a batch is rejected whole.
	idsStillFull = 0.9

	// idsTellEvery is how often the log repeats a finding about message ids.
	idsTellEvery = 30 * time.Second
)

// idTrouble names a finding about message ids.
type idTrouble struct {
	kind      string
	topic     string
	partition int
}

// idFindings names the partitions that reject message ids, or rebuild them.
func (n *Node) idFindings() (all []status.Finding) {
	for at, f := range n.idTroubles() {
		f.Partition = fmt.Sprintf("%s-%d", at.topic, at.partition)
		all = append(all, f)
	}
	return all
}

// idTroubles yields each such finding, without its Partition. It takes no lock of a log.
func (n *Node) idTroubles() iter.Seq2[idTrouble, status.Finding] {
	return func(yield func(idTrouble, status.Finding) bool) {
		for _, t := range n.store.Catalog().ByName {
			if !t.Config.IDs.On() {
				continue
			}

			for i, l := range t.Partitions {
				if l == nil || l.Err() != nil { // the status shows it as offline
					continue
				}

				s := l.IDState()
				if s.NeedsRebuild() && !yield(idTrouble{status.KindIDsRebuilding, t.Name, i}, rebuildingIDs(s)) {
					return
				}

				rejects := s.Rejects != idmap.RejectNone && n.takesWrites(l) && lasts(s, n.store.IDFill(t, l))
				if rejects && !yield(idTrouble{status.KindIDsRejected, t.Name, i}, rejectingIDs(s, t)) {
					return
				}
			}
		}
	}
}

func (n *Node) takesWrites(l *plog.Log) bool { return n.member == nil || l.Role().Leader }

// lasts reports whether the latest rejection of a partition is more than a passing one, and is not over.
func lasts(s idmap.State, fill float64) bool {
	recent := s.RejectedAgo < idsRejectedLapse
	switch s.Rejects {
	case idmap.RejectLimit, idmap.RejectLevel, idmap.RejectMemory:
		return recent || fill >= idsStillFull
	case idmap.RejectUnavailable:
		return recent && s.RejectsFor-s.RejectedAgo >= idsUnavailableMin
	default:
		return recent
	}
}

func rebuildingIDs(s idmap.State) status.Finding {
	if !s.Rebuilding && !s.Damaged && s.Stalled {
		return status.Finding{Kind: status.KindIDsRebuilding,
			Text: "the window of message ids could not be read from the log yet",
			Help: "free space on the disk, or read the node's log; a longer window or a lifted limit can be set back"}
	}
	if !s.Rebuilding && s.Damaged {
		return status.Finding{Kind: status.KindIDsRebuilding,
			Text: "a run is damaged, and the message ids are yet to be read from the log",
			Help: fmt.Sprintf("check the disk; the rebuild needs %d MiB above the disk's reserve", s.RunBytes>>20+1)}
	}

	f := status.Finding{Kind: status.KindIDsRebuilding,
		Text: fmt.Sprintf("message ids are being read from the log: %d %% done", int(100*s.Progress))}
	if s.Damaged {
		f.Text = "a run is damaged, so " + f.Text
		f.Help = "check the disk"
	}
	return f
}

func rejectingIDs(s idmap.State, t *store.Topic) status.Finding {
	const limit = store.IDSettingPrefix + "max.ids"

	var why, help string
	switch s.Rejects {
	case idmap.RejectLimit:
		why = "it has reached " + limit
		help = "to remove the limit, run: " + shell.Command("sekali topic alter", t.Name, "--unset "+limit)
		if defaultOf(t, limit) != "" {
			help = "raise it: " + shell.Command("sekali topic alter", t.Name, "--set "+limit+"=N")
		}
	case idmap.RejectLevel:
		why = "it has as many as the cluster's feature level allows"
		help = "finish the upgrade; until then, run: " + shell.Command("sekali topic alter", t.Name, "--set "+limit+"=N")
	case idmap.RejectMemory:
		why = "those in memory have reached sekali.dedup.memory.bytes"
		help = "end large open transactions, finish an upgrade, or restart the node with a higher value"
	case idmap.RejectUnlisted:
		why = "the data directory's list of features cannot be written"
		help = "read the node's log, and check the disk"
	case idmap.RejectDamage:
		why = "a run of the topic's ids is damaged"
		help = "wait for the rebuild, and check the disk"
	default:
		why = "the topic's ids are still loading, or this node does not lead all its partitions"
		help = "wait for a rebuild or a move; start the nodes that are down"
	}

	return status.Finding{Kind: status.KindIDsRejected, Help: help,
		Text: "records with new message ids are rejected, because " + why}
}

// defaultOf returns the value that a topic's setting has without its own.
func defaultOf(t *store.Topic, name string) string {
	c := t.Config
	c.Set = nil
	return c.Value(name)
}

// tellIDs logs the findings about message ids while they last, and their end. told has the time of each one's last
// line. A partition at its limit takes ids whenever some expire, so only a pause as long as idsTellEvery is an end.
func (n *Node) tellIDs(told map[idTrouble]time.Duration) {
	now := n.clk.Mono()
	for at, f := range n.idTroubles() {
		if last, ok := told[at]; ok && now-last < idsTellEvery {
			continue
		}

		told[at] = now
		if at.kind == status.KindIDsRejected {
			n.log.Error(f.Text, "topic", at.topic, "partition", at.partition, "help", f.Help)
		} else {
			n.log.Warn(f.Text, "topic", at.topic, "partition", at.partition)
		}
	}

	for at, last := range told {
		if now-last >= 2*idsTellEvery {
			delete(told, at)
			n.log.Info("a finding about message ids has ended", "kind", at.kind, "topic", at.topic,
				"partition", at.partition)
		}
	}
}
