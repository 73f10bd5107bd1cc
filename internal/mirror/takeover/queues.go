package takeover

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/source"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
	"sekali/internal/share"
)

// resetQueues gives each mirrored queue the progress of the cut. None lies beyond the end of its copy (M11). A queue
// whose position is not known begins at the earliest record. stale has, by queue, the topics to forget first.
func (p *promotion) resetQueues(ctx context.Context, stale map[string][]string) ([]string, []standby.GroupError) {
	ends := map[target.Partition]int64{}
	for _, c := range p.audit.Copies {
		ends[c.At] = c.End
	}

	queues := map[string][]share.Progress{}
	native := map[string]bool{}
	for _, q := range p.audit.State.Queues {
		native[string(q.Group)] = native[string(q.Group)] || q.Native
		if end, ok := ends[target.Partition{Topic: q.Topic, Partition: q.Partition}]; ok {
			q.Start = max(q.Start, 0)
			queues[string(q.Group)] = append(queues[string(q.Group)], q.Progress().Below(end))
		}
	}

	mirrored := map[string]bool{}
	for name := range stale {
		mirrored[name] = false
	}
	for _, name := range p.audit.State.QueueNames() {
		mirrored[name] = true
	}

	return standby.EachGroup(mirrored, func(name string, isMirrored bool) (err error) {
		if len(stale[name]) > 0 {
			err = p.journal.Target.ForgetQueue(ctx, name, stale[name])
		}
		if err == nil && isMirrored {
			err = p.journal.Target.ResetQueue(ctx, share.Queue{Group: name, Native: native[name], Partitions: queues[name]})
		}
		return err
	})
}

// movedQueues names the queues whose progress or settings on the source are not those that a takeover would give them.
// ends are as for movedGroups.
func (v *view) movedQueues(
	ctx context.Context, src *source.Client, c *target.Client, s *journal.State, ends []int64,
) (moved []string, _ error) {
	names, err := src.QueueNames(ctx)
	if err != nil {
		return nil, err
	}
	mirrored := s.QueueNames()
	names = slices.DeleteFunc(append(names, mirrored...), func(name string) bool { return !v.filter.Group(name) })
	slices.Sort(names)
	queues, err := src.Queues(ctx, slices.Compact(names), v.filter.Topic)

	copied := map[cut.OffsetKey]*share.Progress{}
	for _, q := range s.Queues {
		id := cut.Partition{Topic: q.Topic, Index: q.Partition}
		copied[cut.OffsetKey{Group: string(q.Group), Partition: id}] = new(q.Progress())
	}

	for name, q := range queues {
		for id, now := range q.Partitions {
			if how := differs(id, now, copied[cut.OffsetKey{Group: name, Partition: id}], v.bounds[id]); how != "" {
				moved = append(moved, fmt.Sprintf("queue %q %s", name, how))
			}
		}

		if len(q.Partitions) == 0 && !slices.Contains(mirrored, name) {
			continue
		}
		want, unread := policy.ReadQueue(ctx, src, name, q.Native)
		todo, undescribed := policy.QueueChanges(ctx, c.Kafka(), name, want)
		if err := errors.Join(unread, undescribed); err != nil {
			return nil, err
		}
		if len(todo) > 0 {
			moved = append(moved, fmt.Sprintf("settings of queue %q are not copied yet", name))
		}
	}

	holding, unasked := v.uncopiedHolds(ctx, src, queues, copied)
	rewritten, unread := v.rewrittenQueues(ctx, src, copied, ends)
	moved = slices.Concat(moved, holding, rewritten)
	slices.Sort(moved)
	return slices.Compact(moved), cmp.Or(err, unasked, unread)
}

// uncopiedHolds names the queues that hold a mirrored topic in which the target would not have them.
func (v *view) uncopiedHolds(
	ctx context.Context, src *source.Client, queues map[string]source.Queue, copied map[cut.OffsetKey]*share.Progress,
) (moved []string, _ error) {
	held := map[string]bool{}
	for name, t := range v.metadata.Topics {
		if t.Held && v.filter.Topic(name) {
			held[name] = true
		}
	}
	if len(held) == 0 {
		return nil, nil
	}

	native := map[string]bool{}
	for name, q := range queues {
		native[name] = q.Native
	}
	holds, err := policy.ReadHolds(ctx, src, native)

	placed := map[[2]string]bool{} // by queue and topic
	for key := range copied {
		placed[[2]string{key.Group, key.Topic}] = true
	}

	for name, hold := range holds {
		err = cmp.Or(err, hold.Unread)
		for _, topic := range hold.Topics(queues[name].Deleted) {
			if held[topic] && !placed[[2]string{name, topic}] {
				moved = append(moved, fmt.Sprintf("the hold of queue %q on %s is not copied yet", name, topic))
			}
		}
	}
	return moved, err
}

// rewrittenQueues names the queues that may have stored another progress than the copied one since the source's
// __consumer_offsets had the given ends. Only that log shows a delay, or a letter that was redriven and then accepted,
// since neither changes the start or the lag. A state is also stored when a lock ends, so the ends do not tell.
func (v *view) rewrittenQueues(
	ctx context.Context, src *source.Client, copied map[cut.OffsetKey]*share.Progress, ends []int64,
) (moved []string, _ error) {
	if len(v.offsetEnds) == 0 || slices.Equal(ends, v.offsetEnds) {
		return nil, nil
	}

	var written cut.QueueWrites
	if err := src.ReadOffsetsTopic(ctx, v.metadata, ofOffsetsTopic(ends), written.Read); err != nil {
		return nil, err
	}

	for key, now := range written.Progress() {
		id := cut.Partition{Topic: key.Topic, Index: key.Partition}
		was := copied[cut.OffsetKey{Group: key.Group, Partition: id}]
		same := now != nil && was != nil && now.Start == was.Start && slices.Equal(now.Done, was.Done) &&
			bytes.Equal(share.EncodeWaiting(now.Waiting), share.EncodeWaiting(was.Waiting))
		if _, exists := v.bounds[id]; !same && exists && v.filter.Topic(key.Topic) && v.filter.Group(key.Group) {
			moved = append(moved, fmt.Sprintf("queue %q finishes, delays or redrives records of %s", key.Group, id))
		}
	}
	return moved, nil
}

// differs says how a queue's progress on the source may differ from its copy, which is nil if there is none.
func differs(id cut.Partition, now source.QueuePosition, copied *share.Progress, b source.Bounds) string {
	switch {
	case copied == nil:
		return fmt.Sprintf("is not copied yet in %s", id)
	case now.Start < 0:
	case copied.Start != now.Start:
		return "acknowledges records"
	case now.Lag < 0 && max(now.Start+1, b.Start) < b.End:
		return fmt.Sprintf("may have finished records behind offset %d of %s that the target would deliver again; the "+
			"source reports no lag, so let its workers finish that partition", now.Start, id)
	case now.Lag >= 0 && now.Lag < copied.Lag(b.End):
		return fmt.Sprintf("has finished records behind offset %d of %s that the target would deliver again; let its "+
			"workers finish that one", now.Start, id)
	case len(copied.Waiting) > 0 && now.Lag > copied.Lag(b.End):
		return fmt.Sprintf("has redriven or new records in %s that are not copied yet", id)
	}
	return ""
}
