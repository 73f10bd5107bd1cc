package confirm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sekali/internal/storage/idmap"
)

// OffsetLister is the part of a *kadm.Client that Gap needs.
type OffsetLister interface {
	ListOffsetsAfterMilli(ctx context.Context, ms int64, topics ...string) (kadm.ListedOffsets, error)
}

// Gap returns an error if a node of a release up to 0.6.0 would leave records out of a new or longer window, as their
// timestamps tell, or if that cannot be ruled out.
func (w Window) Gap(ctx context.Context, adm OffsetLister, topic string, now time.Time) error {
	if !w.widens() {
		return nil
	}

	from, errFrom := adm.ListOffsetsAfterMilli(ctx, now.UnixMilli()-w.is.WindowMs, topic)
	to, errTo := adm.ListOffsetsAfterMilli(ctx, now.UnixMilli()-w.was.WindowMs, topic)
	if err := cmp.Or(errFrom, errTo, from.Error(), to.Error()); err != nil {
		return fmt.Errorf("nothing was changed: cannot tell whether that window would cover all its records: %w. Try "+
			"again, or add --yes if no stored record will be sent again", err)
	}

	if w.exceedsOldNode(from[topic], to[topic]) {
		return errors.New("nothing was changed: a node of 0.6.0 or earlier would not read all records of that window, " +
			"so their repeats would be stored again. Finish the upgrade first, or add --yes if those records will not " +
			"be sent again")
	}
	return nil
}

// exceedsOldNode reports whether the offsets that the window gains are more than such a node takes in. In a tiered
// topic any of them may have left its disk.
func (w Window) exceedsOldNode(from, to map[int32]kadm.ListedOffset) bool {
	var taken int64
	if !w.was.On() && !w.after.Tier.On {
		taken = int64(cmp.Or(w.is.MaxIDs, idmap.MaxIDsDefault))
	}

	for p, first := range from {
		if to[p].Offset-first.Offset > taken {
			return true
		}
	}
	return false
}
