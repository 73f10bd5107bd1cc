package heal

import (
	"cmp"
	"fmt"
	"slices"

	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/space"
	"sekali/internal/tier/tierformat"
	"sekali/segment"
)

// Losses lists the ranges that no replica can read, of all partitions or of one that is named as topic-number. With
// accept it has every replica skip them, but for those of a partition that might not open afterwards.
func (s *Service) Losses(partition string, accept bool) (all []status.Loss, err error) {
	v := s.cfg.View()
	for p := range v.Partitions() {
		name := placeOf(v, p.TP).String()
		if partition != "" && partition != name {
			continue
		}

		obstacle := cmp.Or(decidingObstacle(p), tierObstacle(v, p), s.spaceObstacle(p))
		for _, l := range p.Losses() {
			loss := status.Loss{Partition: name, First: l.First, Last: l.Next - 1, Bytes: l.Bytes, Kept: obstacle}
			switch {
			case l.Accepted:
				continue
			case l.Deciding:
				loss.Kept = DecidingHelp
			case accept && obstacle == "":
				ctx, done := s.bounded()
				err := s.cfg.Agent.AcceptLoss(ctx, p.TP, l)
				done()
				if err != nil {
					return all, err
				}
			}
			all = append(all, loss)
		}
	}

	slices.SortFunc(all, func(a, b status.Loss) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.First, b.First))
	})
	return all, nil
}

// decidingObstacle names a loss that cannot be skipped, or is empty. Skipping another one rebuilds indexes, and the log
// would not open over this one.
func decidingObstacle(p *cluster.Partition) string {
	for _, l := range p.Losses() {
		if l.Deciding {
			return "the partition would not open again over the lost records at " + offsets(l.First, l.Next) + ": " +
				DecidingHelp
		}
	}
	return ""
}

// tierObstacle names a loss that the bucket has, or is empty. Reads prefer the disk, so skipping it would hide that.
func tierObstacle(v *cluster.View, p *cluster.Partition) string {
	item, tiered := v.State().Get(tierformat.ID{Topic: p.TP.Topic, Partition: p.TP.Partition}.Key())
	if !tiered {
		return ""
	}

	key, err := tierformat.DecodeKey(item.Value)
	if err != nil {
		return err.Error()
	}

	for _, l := range p.Losses() {
		if from, to := max(l.First, key.Start), min(l.Next, key.End); from < to && !l.Accepted {
			return "the bucket has the records at " + offsets(from, to) + ": lower local.retention.ms until they have left " +
				"the disks; if the partition is offline, detach a node and repair it"
		}
	}
	return ""
}

// spaceObstacle names a replica that lacks the free space to skip a loss, or is empty.
func (s *Service) spaceObstacle(p *cluster.Partition) string {
	for _, id := range p.Replicas {
		for _, l := range p.Losses() {
			if l.Accepted {
				continue
			}
			r := s.request(id, peer.RangeRequest{TP: p.TP, First: l.First, Next: l.Next})
			if r.NoSpace {
				return fmt.Sprintf("node %d lacks the free space to rewrite a segment; free some and try again", id)
			}
			if r.Failed { // it checks for itself before it closes its log
				break
			}
		}
	}
	return ""
}

// lacksSpace reports whether this node could not rewrite the segment in which a range begins.
func (s *Service) lacksSpace(r peer.RangeRequest) bool {
	c, err := s.copyOf(r.TP)
	return err == nil && space.DiskFull(c.MayRewrite(r.First))
}

// closeToSkip closes an open log whose only known damage is accepted losses, since skipping them moves batches. It
// keeps serving if it might not open again.
func (a *attempt) closeToSkip(accepted []*segment.DamageError) error {
	c := a.copy
	if obstacle := decidingObstacle(a.key); obstacle != "" {
		a.conclude(Stuck, "an accepted loss is not skipped in "+c.Files.Dir, obstacle)
		return nil
	}

	for _, e := range accepted {
		if err := c.MayRewrite(e.First); err != nil {
			return err
		}
	}

	// The whole log is verified first. If that finds more damage it stays open, and the next attempt sees to that.
	known := len(c.Log.Damage())
	if err := cmp.Or(c.Log.Scrub(0, func(_, _ int64) bool { return a.ctx.Err() == nil }), a.ctx.Err()); err != nil {
		return err
	}

	if len(c.Log.Damage()) <= known {
		if err := c.Close(accepted[0]); err != nil {
			return err
		}
	}
	a.progress = true
	return errMoved
}
