package confirm

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sekali/internal/idmap"
)

// OffsetLister is the part of a *kadm.Client that Gap needs.
type OffsetLister interface {
	ListStartOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)
	ListLocalLogStartOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)
	ListOffsetsAfterMilli(ctx context.Context, ms int64, topics ...string) (kadm.ListedOffsets, error)
}

// Gap returns an error if a new or longer window would leave out records that the topic still has, and whose timestamps
// lie within it. oldNode says that some node runs a release up to 0.6.0.
func (w Window) Gap(ctx context.Context, adm OffsetLister, topic string, now time.Time, oldNode bool) error {
	if !w.widens() {
		return nil
	}

	within := func(windowMs int64) map[int32]kadm.ListedOffset {
		first, _ := adm.ListOffsetsAfterMilli(ctx, now.UnixMilli()-windowMs, topic)
		return first[topic]
	}
	if oldNode && w.exceedsOldNode(within(w.is.WindowMs), within(w.was.WindowMs)) {
		return gapError("a node of 0.6.0 or earlier would not read all records of that window", "Finish the upgrade first")
	}
	if !w.after.Tier.On {
		return nil
	}

	starts, _ := adm.ListStartOffsets(ctx, topic)
	local, _ := adm.ListLocalLogStartOffsets(ctx, topic)
	first := within(w.is.WindowMs) // asked last, since it may wait for the bucket; without it, the log start counts
	for p, onDisk := range local[topic] {
		if max(first[p].Offset, starts[topic][p].Offset, 0) < onDisk.Offset {
			return gapError("some records of that window are only in the bucket, from which no ids are read",
				"Choose a window within the local retention")
		}
	}
	return nil
}

// exceedsOldNode reports whether the offsets that the window gains are more than such a node takes in.
func (w Window) exceedsOldNode(from, to map[int32]kadm.ListedOffset) bool {
	var taken int64
	if !w.was.On() {
		taken = int64(cmp.Or(w.is.MaxIDs, idmap.MaxIDsDefault))
	}

	for p, first := range from {
		if first.Err == nil && to[p].Offset-first.Offset > taken {
			return true
		}
	}
	return false
}

func gapError(cause, remedy string) error {
	return fmt.Errorf("nothing was changed: %s, so their repeats would be stored again. %s, or add --yes if those "+
		"records will not be sent again", cause, remedy)
}
