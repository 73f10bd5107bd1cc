package node

import (
	"errors"

	"sekali/store"
)

// endDeletions goes on with deletions of topics that a crash or a fault cut short; their names stay taken until it
// succeeds. told remembers which failures were said, so that a disk that stays broken costs one line a topic.
// Housekeeping only.
func (n *Node) endDeletions(told map[store.TopicID]bool) {
	for _, t := range n.store.Interrupted() {
		err := n.store.DeleteTopic(t.ID, n.engine.BeforeDelete)
		switch {
		case err == nil:
			delete(told, t.ID)
			n.log.Info("deletion of a topic brought to its end", "topic", t.Name)
		case errors.Is(err, store.ErrImaged): // its turn comes
		case !told[t.ID]:
			told[t.ID] = true
			n.log.Error("deletion of a topic failed, tried again every second", "topic", t.Name, "err", err)
		}
	}
}
