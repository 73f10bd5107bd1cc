package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/share"
)

// readHolds returns the holds of the mirrored queues among those of native. It asks for none unless the source says
// that retention waits for some queue in a followed topic.
func (a *advancer) readHolds(ctx context.Context, native map[string]bool) (map[string]policy.Hold, error) {
	anyHeld := false
	a.locked(func() {
		for name, t := range a.topics {
			anyHeld = anyHeld || (t.followed() && a.metadata.Topics[name].Held)
		}
	})
	if !anyHeld {
		return nil, nil
	}

	mirrored := maps.Clone(native)
	maps.DeleteFunc(mirrored, func(name string, _ bool) bool { return !a.filter.Group(name) })
	return policy.ReadHolds(ctx, a.Source, mirrored)
}

// unbegunPositions has every partition of the topics that a queue holds by name although begun has no position there,
// as after a topic was created again or the queue's offsets were deleted. Without a position, the target might not get
// the queue at all, and its retention would not wait.
//
// recorded has, by queue, the topics that its own record names. It needs mu.
func (a *advancer) unbegunPositions(
	recorded map[string][]string, begun []journal.QueuePosition,
) (all []journal.QueuePosition) {
	type reading struct{ queue, topic string }
	placed := map[reading]bool{}
	for _, q := range begun {
		placed[reading{string(q.Group), q.Topic}] = true
	}

	for name, hold := range a.queueHolds {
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
	return all
}

// unreadHolds has a risk for each queue that may hold a followed topic without the mirror's knowledge. Such a queue
// holds up no cut, since it may as well have nothing to do with these topics.
func (a *advancer) unreadHolds() (risks []string) {
	for _, name := range slices.Sorted(maps.Keys(a.queueHolds)) {
		if err := a.queueHolds[name].Unread; err != nil {
			risks = append(risks, fmt.Sprintf("queue %q may hold retention back on the source, but its settings cannot be "+
				"read: %v; correct that, or run the mirror with --exclude-groups", name, err))
		}
	}
	return risks
}

// strandedLetters has a risk for each queue whose open letters have only their copies left, if the target could not
// redrive those. It needs mu.
func (a *advancer) strandedLetters() (risks []string) {
	for _, q := range a.state.Queues {
		t := a.topics[q.Topic]
		if t == nil || !t.followed() || int(q.Partition) >= len(t.parts) {
			continue
		}

		// The queue may not have heard of a deletion yet. One of 0.4.0 then forgets the letter on the source too.
		p := t.parts[q.Partition]
		lacksOriginal := func(w share.Waiting) bool {
			justDeleted := w.Due == share.Lettered && w.First < max(p.Start, p.sourceStart)
			return w.Gone() || (justDeleted && !t.OldQueues)
		}
		if !slices.ContainsFunc(q.Progress().Waiting, lacksOriginal) {
			continue
		}

		head := fmt.Sprintf("queue %q has open letters whose originals are gone, ", q.Group)
		const orClose = ", or redrive or dismiss them on the source"

		for _, name := range a.copiedQueues[string(q.Group)].letterTopics {
			mayHave := head + "and topic " + name + " may have their last copies; "

			switch letters := a.topics[name]; {
			case letters != nil && letters.Deleted:
				risks = append(risks, mayHave+"only the target still has it, so do not discard it while you need them")
			case letters == nil || !letters.followed():
				risks = append(risks, mayHave+"mirror it too"+orClose+
					"; if neither side has that topic, remove it from the queue's "+share.FormerDeadTopicsSetting)
			}
		}
	}

	slices.Sort(risks)
	return slices.Compact(risks)
}
