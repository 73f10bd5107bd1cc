package adminapi

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/share"
)

// guardOrder rejects more partitions for the topic of an ordered queue. Keys would move, and a key's new records would
// not wait for those in its former partition. A mirror's copy has to follow its source.
func (s *Handlers) guardOrder(r *api.Request, topic string) *api.Refused {
	if r.Mirror != "" {
		return nil
	}

	for _, id := range s.configuredGroups() {
		if !s.settings.OfQueue(id).Ordered || !s.settings.QueueHasBegun(id, topic) {
			continue
		}

		queue := "an ordered queue"
		if s.guard.May(r.Caller, auth.Describe, auth.Group, id) {
			queue = fmt.Sprintf("the ordered queue %.300q", id)
		}
		return api.Refuse(kerr.InvalidPartitions, fmt.Sprintf("Topic %s has %s, and more partitions would let a key's "+
			"new records pass its unfinished ones. Stop the producers until the queue has no unfinished records or dead "+
			"letters, set its %s=false, add the partitions, and set it to true again.", topic, queue, share.OrderedSetting))
	}
	return nil
}
