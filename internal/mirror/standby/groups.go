package standby

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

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
		name := string(o.Group)
		at := target.Partition{Topic: o.Topic, Partition: o.Partition}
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

// PossibleLosses describes the groups that stand among deleted offsets of which nobody knows whether they had records.
// The target lets such a group go on at the log start, so nothing else tells of them.
func PossibleLosses(s *journal.State) (all []string) {
	partitions := map[string][]journal.Partition{}
	for _, t := range s.Topics {
		partitions[t.Name] = t.Partitions
	}

	for _, o := range s.Offsets {
		parts := partitions[o.Topic]
		if o.Offset == journal.Deleted || int(o.Partition) >= len(parts) {
			continue
		}
		if end := parts[o.Partition].Unknown; o.Offset < end {
			all = append(all, fmt.Sprintf("group %q may have lost records: it has not read %s of %s-%d, which the source "+
				"has deleted", o.Group, Range(o.Offset, end), o.Topic, o.Partition))
		}
	}
	return all
}

// GroupError is why a group or a queue did not get its positions on the target.
type GroupError struct {
	Group string
	Err   error
}

// Error names the group.
func (e GroupError) Error() string {
	return fmt.Sprintf("offsets of group %q on the target: %v", e.Group, e.Err)
}

// Unwrap returns the cause.
func (e GroupError) Unwrap() error { return e.Err }

// Lasting reports whether the target would respond to a repeat in the same way.
func (e GroupError) Lasting() bool {
	code, ok := errors.AsType[*kerr.Error](e.Err)
	return ok && !code.Retriable
}

// Risk describes a promotion that goes on without those positions.
func (e GroupError) Risk() string {
	return fmt.Sprintf("group %q may repeat or skip work, because the target rejects its offsets: %v", e.Group, e.Err)
}

// EachGroup calls commit for several groups at a time. It returns the groups that have members, and the other errors.
func EachGroup[T any](groups map[string]T, commit func(string, T) error) (busy []string, failed []GroupError) {
	names := slices.Sorted(maps.Keys(groups))
	errs := make([]error, len(names))
	slots := make(chan struct{}, groupsAtOnce)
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
			failed = append(failed, GroupError{name, errs[i]})
		}
	}
	return busy, failed
}

// Mirrored returns those of the named groups that have offsets in the state, or are its queues.
func Mirrored(s *journal.State, names []string) []string {
	mirrored := mirroredGroups(s)
	return slices.DeleteFunc(names, func(name string) bool { return !mirrored[name] })
}

func mirroredGroups(s *journal.State) map[string]bool {
	mirrored := map[string]bool{}
	for _, o := range s.Offsets {
		mirrored[string(o.Group)] = true
	}
	for _, name := range s.QueueNames() {
		mirrored[name] = true
	}
	return mirrored
}
