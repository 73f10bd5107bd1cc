package mirror

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
)

// queueHold is a queue's hold on retention, as it was last read from the source.
type queueHold struct {
	policy.Hold
	at     time.Time
	byTake bool
	unread bool // the source has rejected the request
}

// unbegunPositions has every partition of the topics that a queue holds by name although begun has no position there,
// as after a topic was created again or the queue's offsets were deleted. Without a position, the target might not get
// the queue at all, and its retention would not wait.
//
// byTake has all queues of the source, and recorded the topics that their own records name.
func (a *advancer) unbegunPositions(
	ctx context.Context, byTake map[string]bool, recorded map[string][]string, begun []journal.QueuePosition,
) (all []journal.QueuePosition, _ error) {
	holds := map[string]queueHold{}
	for name := range byTake {
		if !a.filter.Group(name) {
			continue
		}

		hold, err := a.readHold(ctx, name, byTake[name])
		if err != nil {
			return nil, fmt.Errorf("settings of queue %q: %w", name, err)
		}
		holds[name] = hold
	}
	a.queueHolds = holds

	type reading struct{ queue, topic string }
	placed := map[reading]bool{}
	for _, q := range begun {
		placed[reading{string(q.Group), q.Topic}] = true
	}

	a.locked(func() {
		for name, hold := range holds {
			for _, topic := range hold.Topics(recorded[name]) {
				t := a.topics[topic]
				if t == nil || !t.followed() || placed[reading{name, topic}] {
					continue
				}

				for n := range int32(len(t.parts)) {
					all = append(all, journal.QueuePosition{Group: []byte(name), Topic: topic, Partition: n, Start: journal.Unplaced})
				}
			}
		}
	})
	return all, nil
}

// readHold asks the source, unless it has done so recently. A rejection holds up no cut, since the queue may have
// nothing to do with the mirrored topics. If it has a position in one, copyQueue meets the rejection too.
func (a *advancer) readHold(ctx context.Context, name string, byTake bool) (queueHold, error) {
	last := a.queueHolds[name]
	if time.Since(last.at) < policyTicks*a.tick && last.byTake == byTake {
		return last, nil
	}

	settings, err := policy.ReadQueue(ctx, a.Source, name, byTake)
	hold := queueHold{Hold: policy.HoldOf(settings), at: time.Now(), byTake: byTake}

	hold.unread = errors.Is(err, policy.ErrDenied) || a.isRejection(err)
	if hold.unread && !last.unread {
		a.Log.Warn("the settings of a queue cannot be read, so a takeover would not carry its hold on a topic that it has "+
			"not begun", "queue", name, "error", err)
	}
	if err != nil && !hold.unread {
		return hold, err
	}

	a.queueHolds[name] = hold
	return hold, nil
}
