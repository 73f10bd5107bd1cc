package takeover

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/source"
	"sekali/internal/mirror/target"
)

// uncopiedGroupHolds names the consumer groups that hold a mirrored topic on the source, but not on the target.
func (v *view) uncopiedGroupHolds(
	ctx context.Context, src *source.Client, c *target.Client,
) (differ []string, _ error) {
	anyHeld := false
	for name, t := range v.metadata.Topics {
		anyHeld = anyHeld || (t.GroupHeld && v.filter.Topic(name))
	}
	if !anyHeld {
		return nil, nil
	}

	scope := policy.Scope{Topic: v.filter.Topic, Group: v.filter.Group}
	want, err := policy.ReadGroupHolds(ctx, src, scope)
	if err != nil {
		return nil, err
	}

	names := slices.Sorted(maps.Keys(want))
	has, err := policy.TargetGroupHolds(ctx, c.Kafka(), names)
	if err != nil {
		return nil, err
	}

	for _, name := range names {
		h := want[name]
		err = cmp.Or(err, h.Unread)
		if (h.On && !h.Listed) || has[name].Lacks(h, scope) {
			differ = append(differ, fmt.Sprintf("the hold of group %q is not copied yet", name))
		}
	}
	return differ, err
}
