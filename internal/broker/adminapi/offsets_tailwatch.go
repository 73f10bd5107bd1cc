package adminapi

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/broker/tailwatch"
	"sekali/internal/storage/store"
)

// watchTail answers a coordinator's tailwatch.Ask, or shows a client's ListOffsets to the watches.
func (s *Handlers) watchTail(r *api.Request, topic string, asked *kmsg.ListOffsetsRequestTopicPartition,
	out *kmsg.ListOffsetsResponseTopicPartition) {
	if out.ErrorCode != 0 {
		return
	}

	tp := store.TP{Topic: topic, Partition: asked.Partition}
	if ask, ok := tailwatch.AskOf(&asked.UnknownTags); ok && r.Caller.InProcess() && r.Caller.Front() {
		tailwatch.AttachResult(&out.UnknownTags, s.tails.Ask(tp, ask, out.Offset))
		return
	}
	if !s.tails.Watching() {
		return
	}

	client := api.WatchedClient(r.Caller, r.Header.ClientID)
	if asked.Timestamp == latestOffset {
		out.Offset = s.tails.TellEnd(client, r.Caller.Remote(), tp, out.Offset)
	} else {
		s.tails.ToldStart(client, r.Caller.Remote(), tp)
	}
}
