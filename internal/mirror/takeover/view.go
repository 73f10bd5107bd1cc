package takeover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/source"
)

// view is the mirrored part of the source, as its confirmed leaders showed it.
type view struct {
	filter     journal.Filter
	metadata   *source.Metadata
	partitions []cut.Partition // sorted
	bounds     map[cut.Partition]source.Bounds
	offsetEnds []int64 // of __consumer_offsets; none for a loose mirror

	// These are set by movedGroups.
	excluded []string // groups that have offsets in mirrored topics
	denied   []string // groups whose coordinators did not tell their offsets
}

// observe reads the bounds of the mirrored partitions and of the offsets topic, and then confirms their leaders.
func observe(ctx context.Context, src *source.Client, s *journal.State) (v *view, err error) {
	if s.SourceCluster == "" {
		return nil, errors.New("the mirror has not begun")
	}

	v = new(view)
	v.filter, err = s.Filter()
	if err != nil {
		return nil, retry.Final(err)
	}
	v.metadata, err = src.Metadata(ctx)
	if err != nil {
		return nil, err
	}

	if id := v.metadata.ClusterID; id != s.SourceCluster {
		return nil, retry.Final(fmt.Errorf("the mirror follows cluster %s, but --from is cluster %s", s.SourceCluster, id))
	}
	if v.metadata.Hidden != nil && !s.Scope.Loose {
		return nil, v.metadata.Hidden
	}
	if !s.Scope.Loose {
		if err := src.CheckGroups(ctx, v.metadata); err != nil {
			return nil, err
		}
	}

	var offsets []cut.Partition
	for _, name := range slices.Sorted(maps.Keys(v.metadata.Topics)) {
		for i := range v.metadata.Topics[name].Partitions {
			if id := (cut.Partition{Topic: name, Index: int32(i)}); v.filter.Topic(name) {
				v.partitions = append(v.partitions, id)
			} else if name == cut.OffsetsTopic && !s.Scope.Loose {
				offsets = append(offsets, id)
			}
		}
	}

	all := slices.Concat(v.partitions, offsets)
	v.bounds = src.Bounds(ctx, v.metadata, all)
	for _, id := range all {
		if err := v.bounds[id].Err; err != nil {
			return nil, err
		}
	}

	for _, id := range offsets {
		v.offsetEnds = append(v.offsetEnds, v.bounds[id].End)
	}
	return v, src.Confirm(ctx, v.metadata, all)
}

// uncopied names what differs between the source's partitions and the cut of a state.
func (v *view) uncopied(s *journal.State) (found []string) {
	limits := map[cut.Partition]int64{}
	for _, t := range s.Topics {
		if now, ok := v.metadata.Topics[t.Name]; !ok || now.ID != t.SourceID {
			found = append(found, "topic "+t.Name+" was deleted or created again on the source")
		}
		for i, p := range t.Partitions {
			limits[cut.Partition{Topic: t.Name, Index: int32(i)}] = p.Limit
		}
	}

	for _, id := range v.partitions {
		switch limit, ok := limits[id]; {
		case !ok:
			found = append(found, id.String()+" is not copied")
		case limit != v.bounds[id].End:
			found = append(found, fmt.Sprintf("%s ends at offset %d, and its cut at %d", id, v.bounds[id].End, limit))
		case limit != v.bounds[id].Stable:
			found = append(found, id.String()+" has an open transaction")
		}
	}
	return found
}

// movedGroups names the groups whose offsets differ from those of a state, whose round began after the source's
// __consumer_offsets had the given ends. An idle consumer commits the same offsets again, so the ends do not tell.
// The coordinators are asked too, since only they prove that the log has everything.
func (v *view) movedGroups(ctx context.Context, src *source.Client, s *journal.State, ends []int64) ([]string, error) {
	copied := map[cut.OffsetKey]cut.Offset{}
	for _, o := range s.Offsets {
		key := cut.OffsetKey{Group: string(o.Group), Partition: cut.Partition{Topic: o.Topic, Index: o.Partition}}
		copied[key] = cut.Offset{Offset: o.Offset, Metadata: string(o.Metadata)}
	}

	told, err := v.askCoordinators(ctx, src, s.Scope.Loose)
	if err != nil {
		return nil, err
	}

	// A loose mirror reads no log of offsets. For it, an offset that the coordinators do not tell counts as deleted.
	logged := map[cut.OffsetKey]cut.Offset{}
	if s.Scope.Loose {
		for key := range copied {
			logged[key] = cut.Offset{Offset: journal.Deleted}
		}
		maps.Copy(logged, told)
	} else if !slices.Equal(ends, v.offsetEnds) {
		logged, err = src.Commits(ctx, v.metadata, ofOffsetsTopic(ends))
	}

	moved := map[string]string{}
	for _, key := range v.differing(told, copied) {
		moved[key.Group] = fmt.Sprintf("group %q has the offset %d in %s at its coordinator, which the cut lacks; if "+
			"the group is at rest, %s does not show it, and the mirror needs --loose",
			key.Group, told[key].Offset, key.Partition, cut.OffsetsTopic)
	}
	for _, key := range v.differing(logged, copied) {
		moved[key.Group] = fmt.Sprintf("group %q commits offsets", key.Group)
	}
	return slices.Sorted(maps.Values(moved)), err
}

func ofOffsetsTopic(ends []int64) map[cut.Partition]int64 {
	all := map[cut.Partition]int64{}
	for i, end := range ends {
		all[cut.Partition{Topic: cut.OffsetsTopic, Index: int32(i)}] = end
	}
	return all
}

// askCoordinators returns the offsets that they have. Only a loose mirror needs the right to ask, so others pass over
// the groups that are denied.
func (v *view) askCoordinators(
	ctx context.Context, src *source.Client, loose bool,
) (told map[cut.OffsetKey]cut.Offset, err error) {
	if loose {
		told, err = src.GroupOffsets(ctx, v.filter.Topic)
	} else {
		told, v.denied, err = src.VisibleOffsets(ctx, v.filter.Topic)
	}

	excluded := map[string]bool{}
	for key := range told {
		if !v.filter.Group(key.Group) {
			excluded[key.Group] = true
		}
	}
	v.excluded = slices.Sorted(maps.Keys(excluded))
	return told, err
}

// differing returns the mirrored offsets of now that are not those of a cut, in a stable order.
func (v *view) differing(now, copied map[cut.OffsetKey]cut.Offset) (keys []cut.OffsetKey) {
	for key, o := range now {
		b, exists := v.bounds[key.Partition]
		has, ok := copied[key]
		same := ok && has.Offset == min(o.Offset, b.End) && has.Metadata == o.Metadata
		if o.Offset < 0 {
			same = !ok || has.Offset < 0
		}
		if !same && exists && v.filter.Topic(key.Topic) && v.filter.Group(key.Group) {
			keys = append(keys, key)
		}
	}

	// The order is descending, so the lowest partition is the one that the caller's map keeps for a group.
	slices.SortFunc(keys, func(a, b cut.OffsetKey) int { return b.Compare(a.Partition) })
	return keys
}

// notes names the group offsets that a switch leaves behind, or could not compare with the coordinators' own.
func (v *view) notes(ctx context.Context, src *source.Client) (notes []string) {
	if len(v.excluded) > 0 {
		notes = append(notes, "--exclude-groups leaves the offsets of these groups on the source: "+quoted(v.excluded))
	}
	if len(v.denied) > 0 {
		notes = append(notes, fmt.Sprintf("the offsets of these groups are those of %s, and were not compared with "+
			"their coordinators', for which the source's user needs Describe on them: %s", cut.OffsetsTopic, quoted(v.denied)))
	}
	if len(v.offsetEnds) == 0 && !src.ListsAllGroups(ctx) {
		notes = append(notes, "the source's user may lack Describe on the cluster, so the offsets of groups that it may "+
			"not describe have stayed on the source; compare the groups of both sides before you start consumers")
	}
	return notes
}

func quoted(names []string) string {
	all := make([]string, len(names))
	for i, name := range names {
		all[i] = strconv.Quote(name)
	}
	return some(all)
}
