package node

import (
	"context"
	"errors"

	"sekali/internal/storage/store"
)

// endDeletions goes on with deletions of topics that a crash or a fault cut short; their names stay taken until it
// succeeds. told remembers which failures were said, so that a disk that stays broken costs one line a topic.
// Housekeeping only.
func (n *Node) endDeletions(told map[store.TopicID]bool) {
	topics := n.store.Interrupted()
	if len(topics) == 0 {
		return
	}
	ids := make([]store.TopicID, len(topics))
	for i, t := range topics {
		ids[i] = t.ID
	}
	for i, err := range n.store.DeleteTopics(context.Background(), ids, nil, n.engine.BeforeDelete) {
		switch t := topics[i]; {
		case err == nil:
			delete(told, t.ID)
			n.log.Info("deletion of a topic brought to its end", "topic", t.Name)
		case errors.Is(err, store.ErrImaged): // its turn comes
		case errors.Is(err, store.ErrUnknownTopicID): // the request that began it is still at work
		case !told[t.ID]:
			told[t.ID] = true
			n.log.Error("deletion of a topic failed, tried again every second", "topic", t.Name, "err", err)
		}
	}
}
