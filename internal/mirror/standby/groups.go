package standby

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/target"
)

const groupsAtOnce = 32

// Offsets are the offsets of one group.
type Offsets = map[target.Partition]target.Offset

// Groups sorts the offsets on the copies by group. None lies beyond the end of its copy (M11).
func Groups(offsets []journal.Offset, copies []*Copy) map[string]Offsets {
	ends := make(map[target.Partition]int64, len(copies))
	for _, c := range copies {
		ends[c.At] = c.End
	}
	groups := map[string]Offsets{}
	for _, o := range offsets {
		name, at := string(o.Group), target.Partition{Topic: o.Topic, Partition: o.Partition}
		end, ok := ends[at]
		if !ok {
			continue
		}
		if groups[name] == nil {
			groups[name] = Offsets{}
		}
		groups[name][at] = target.Offset{Offset: min(o.Offset, end), Metadata: string(o.Metadata), Permanent: o.Permanent}
	}
	return groups
}

// EachGroup calls commit for several groups at a time. It returns the groups that have members, and the first of the
// other errors.
func EachGroup(groups map[string]Offsets, commit func(string, Offsets) error) (busy []string, err error) {
	names := slices.Sorted(maps.Keys(groups))
	errs, slots := make([]error, len(names)), make(chan struct{}, groupsAtOnce)
	var wg sync.WaitGroup
	for i, name := range names {
		slots <- struct{}{}
		wg.Go(func() {
			errs[i] = commit(name, groups[name])
			<-slots
		})
	}
	wg.Wait()
	for i, name := range names {
		if errors.Is(errs[i], target.ErrGroupBusy) {
			busy = append(busy, name)
		} else if errs[i] != nil {
			err = cmp.Or(err, fmt.Errorf("offsets of group %q on the target: %w", name, errs[i]))
		}
	}
	return busy, err
}

// Mirrored returns those of the named groups that have offsets in the state, or are its queues.
func Mirrored(s *journal.State, names []string) []string {
	mirrored := map[string]bool{}
	for _, o := range s.Offsets {
		mirrored[string(o.Group)] = true
	}
	for _, name := range s.QueueNames() {
		mirrored[name] = true
	}
	return slices.DeleteFunc(names, func(name string) bool { return !mirrored[name] })
}
