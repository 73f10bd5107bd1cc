package takeover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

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
}

func observe(ctx context.Context, src *source.Client, s *journal.State) (v *view, err error) {
	if s.SourceCluster == "" {
		return nil, errors.New("the mirror has not begun")
	}
	v = new(view)
	if v.filter, err = s.Filter(); err != nil {
		return nil, retry.Final(err)
	}
	if v.metadata, err = src.Metadata(ctx); err != nil {
		return nil, err
	}
	if id := v.metadata.ClusterID; id != s.SourceCluster {
		return nil, retry.Final(fmt.Errorf("the mirror follows cluster %s, but --from is cluster %s", s.SourceCluster, id))
	}
	if v.metadata.Hidden != nil && !s.Scope.Loose {
		return nil, v.metadata.Hidden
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
func (v *view) movedGroups(ctx context.Context, src *source.Client, s *journal.State, ends []int64) ([]string, error) {
	copied := map[cut.OffsetKey]cut.Offset{}
	for _, o := range s.Offsets {
		key := cut.OffsetKey{Group: string(o.Group), Partition: cut.Partition{Topic: o.Topic, Index: o.Partition}}
		copied[key] = cut.Offset{Offset: o.Offset, Metadata: string(o.Metadata)}
	}
	var now map[cut.OffsetKey]cut.Offset
	var err error
	if s.Scope.Loose {
		now, err = src.GroupOffsets(ctx, v.filter.Topic)
		for key := range copied {
			if _, ok := now[key]; !ok && err == nil {
				now[key] = cut.Offset{Offset: journal.Deleted}
			}
		}
	} else if !slices.Equal(ends, v.offsetEnds) {
		from := map[cut.Partition]int64{}
		for i, end := range ends {
			from[cut.Partition{Topic: cut.OffsetsTopic, Index: int32(i)}] = end
		}
		now, err = src.Commits(ctx, v.metadata, from)
	}
	moved := map[string]bool{}
	for key, o := range now {
		b, exists := v.bounds[key.Partition]
		has, ok := copied[key]
		same := ok && has.Offset == min(o.Offset, b.End) && has.Metadata == o.Metadata
		if o.Offset < 0 {
			same = !ok || has.Offset < 0
		}
		if !same && exists && v.filter.Topic(key.Topic) && v.filter.Group(key.Group) {
			moved[fmt.Sprintf("group %q commits offsets", key.Group)] = true
		}
	}
	return slices.Sorted(maps.Keys(moved)), err
}
