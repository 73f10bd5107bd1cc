package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/storage/store"
)

// showToTailWatches tells package tailwatch where a client reads.
func (f *fetch) showToTailWatches(req *kmsg.FetchRequest) {
	s, client, conn := f.c.s, api.WatchedClient(f.c, f.slot.hdr.ClientID), f.c.Remote()
	catalog := s.store.Catalog()

	for _, asked := range req.Topics {
		t := api.TopicOf(catalog, f.cx.IDs, asked.Topic, asked.TopicID)
		if t == nil {
			continue
		}

		for _, p := range asked.Partitions {
			s.tails.Fetches(client, conn, store.TP{Topic: t.Name, Partition: p.Partition}, p.FetchOffset)
		}
	}
}
