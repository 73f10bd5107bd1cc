package tiering

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"sekali/internal/cluster/status"
	"sekali/internal/storage/plog"
	"sekali/internal/tier"
	"sekali/internal/tier/stored"
)

// putBack names no command, since a trim would give up all records before the object too.
const putBack = "put the object back from the bucket's versions or replica, and remove any lifecycle rule that " +
	"expires current objects. " + tryBackups

// tryBackups comes before any loss. A backup copies the segments that are not uploaded yet.
const tryBackups = "Failing that, an older backup may hold these records itself: restore it into another directory " +
	"before you give any up"

// Findings lists what endangers records in the bucket or holds a deletion back. It waits for no I/O.
func (s *Service) Findings() (all []status.Finding) {
	if why := s.notOwner.Load(); why != nil {
		f := status.Finding{Kind: status.KindTierReadOnly, Text: (*why).Error(), Resolved: errors.Is(*why, tier.ErrDisowned)}
		if errors.Is(*why, tier.ErrCopy) {
			f.Kind = status.KindTierCopy
		}
		all = append(all, f)
	}

	if sweep := s.sweepStatus(); sweep.Error != "" {
		all = append(all, status.Finding{Kind: status.KindTierSweep,
			Text: "the last sweep of the bucket failed: " + sweep.Error})
	} else if sweep.Held != "" {
		all = append(all, status.Finding{Kind: status.KindTierSweep, Text: sweep.Held,
			Resolved: !sweep.Forked && !s.overdue()})
	}

	if err := s.mend.lastError(); err != nil {
		all = append(all, status.Finding{Kind: status.KindTierObjects, Text: err.Error()})
	}
	for l, w := range *s.work.Load() {
		if t := s.c.Store.Catalog().ByID[idOf(l).Topic]; t != nil {
			if f := w.finding(l); f.Kind != "" {
				f.Partition = fmt.Sprintf("%s-%d", t.Name, idOf(l).Partition)
				all = append(all, f)
			}
		}
	}

	slices.SortFunc(all, func(a, b status.Finding) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Partition, b.Partition))
	})
	return all
}

// overdue is tier.Overdue. Until then the cluster is healthy, since each step of a rolling upgrade waits for that.
func (s *Service) overdue() bool {
	var nodes []int32
	if v := s.c.View(); v != nil {
		for _, n := range v.Nodes() {
			nodes = append(nodes, n.ID)
		}
	}

	state, err := s.state()
	return err == nil && tier.Overdue(state, nodes, s.meta.Now())
}

func (w *work) finding(l *plog.Log) status.Finding {
	if n, text := w.flawed(l); n > 0 {
		return status.Finding{Kind: status.KindTierObjects, Text: text, Help: putBack}
	}
	if err := w.release.lastError(); err != nil && !expected(err) {
		return status.Finding{Kind: status.KindTierRelease, Text: err.Error()}
	}
	return status.Finding{}
}

// flawed counts and describes the objects of a partition that are missing or damaged.
func (w *work) flawed(l *plog.Log) (n int, text string) {
	if flaws := w.lacking(l); len(flaws) > 0 {
		return len(flaws), fmt.Sprintf("%d missing or damaged in the bucket, the first with %v", len(flaws), flaws[0])
	}
	if err := w.audit.lastError(); stored.IsLoss(err) {
		return 1, "the manifest cannot be read: " + err.Error()
	}
	return 0, ""
}
