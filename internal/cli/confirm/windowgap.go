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
	ListLocalLogStartOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)
	ListOffsetsAfterMilli(ctx context.Context, ms int64, topics ...string) (kadm.ListedOffsets, error)
}

// Gap returns an error if a new or longer window would leave out records that the topic still has, and whose timestamps
// lie within it, or if that cannot be ruled out. oldNode says that some node runs a release up to 0.6.0.
func (w Window) Gap(ctx context.Context, adm OffsetLister, topic string, now time.Time, oldNode bool) error {
	if !w.widens() || (!oldNode && !w.after.Tier.On) {
		return nil
	}

	var failed error
	of := func(all kadm.ListedOffsets, err error) map[int32]kadm.ListedOffset {
		failed = cmp.Or(failed, err, all.Error())
		return all[topic]
	}
	within := func(windowMs int64) map[int32]kadm.ListedOffset {
		return of(adm.ListOffsetsAfterMilli(ctx, now.UnixMilli()-windowMs, topic))
	}

	first := within(w.is.WindowMs)
	beyondNode := oldNode && w.exceedsOldNode(first, within(w.was.WindowMs))
	inBucket := false
	if w.after.Tier.On {
		for p, onDisk := range of(adm.ListLocalLogStartOffsets(ctx, topic)) {
			inBucket = inBucket || first[p].Offset < onDisk.Offset
		}
	}

	switch {
	case failed != nil:
		return fmt.Errorf("nothing was changed: cannot tell whether that window would cover all its records: %w. Try "+
			"again, or add --yes if no stored record will be sent again", failed)
	case beyondNode:
		return gapError("a node of 0.6.0 or earlier would not read all records of that window", "Finish the upgrade first")
	case inBucket:
		return gapError("some records of that window are only in the bucket, from which no ids are read",
			"Raise the local retention and wait until the disk has a whole window")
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
		if to[p].Offset-first.Offset > taken {
			return true
		}
	}
	return false
}

func gapError(cause, remedy string) error {
	return fmt.Errorf("nothing was changed: %s, so their repeats would be stored again. %s, or add --yes if those "+
		"records will not be sent again", cause, remedy)
}
