package shareapi

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/broker/api"
	"sekali/internal/cluster"
	"sekali/internal/share"
	"sekali/internal/share/hold"
	"sekali/internal/share/serve"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// Holder returns what the hold of retention needs of this node.
func (s *Handlers) Holder() hold.Leader {
	partitions := func(topic [16]byte) int32 {
		if t := s.node.Store.Catalog().ByID[topic]; t != nil {
			return int32(len(t.Partitions))
		}
		return 0
	}

	return hold.Leader{Partitions: partitions, Cause: s.causeOfHold, Retain: s.retain, Lead: s.lead, Call: s.askReader}
}

// retain is hold.Leader.Retain.
func (s *Handlers) retain(k serve.Key) {
	log, _, no := s.node.Core.Leader(store.TP{ID: k.Topic, Partition: k.Partition}, -1)
	if no == nil {
		log.Tick(s.node.Store.Timekeeper().Calm().Wall())
	}
}

// askReader is hold.Leader.Call. Before the first group exists there are no coordinators, and no offsets.
func (s *Handlers) askReader(call share.Call, done func(share.Reply)) {
	if s.node.Store.Catalog().ByName[cluster.OffsetsTopic] == nil {
		done(share.Reply{Parts: slices.Repeat([]share.PartReply{{Start: -1}}, len(call.Parts))})
		return
	}
	s.node.Core.Shares().Call(call, done)
}

// causeOfHold is hold.Leader.Cause.
func (s *Handlers) causeOfHold(queue, topic string, id [16]byte) hold.Cause {
	if s.node.Settings.HoldingGroups()[queue].On {
		return hold.OfGroup
	}

	set := s.node.Settings.OfQueue(queue)
	var fresh share.Bits
	var hasRead bool
	if record := s.node.Settings.Spares().Get(queue); record != nil {
		fresh, hasRead = record.Fresh[topic]
	}

	switch {
	case set.HasLettersIn(topic):
		return hold.ForLetters
	case fresh.ID == id:
		return hold.Begun
	case topic == set.Topic:
		return hold.BySetting
	case hasRead:
		return hold.CreatedAgain
	}
	return hold.Begun
}

// lead is serve.Config.Lead.
func (s *Handlers) lead(k serve.Key) (serve.Led, int16) {
	t := s.node.Store.Catalog().ByID[k.Topic]
	if t == nil {
		return serve.Led{}, kerr.UnknownTopicID.Code
	}
	log, epoch, no := s.node.Core.Leader(store.TP{ID: t.ID, Partition: k.Partition}, -1)
	if no != nil {
		return serve.Led{}, no.Code
	}
	if err := log.Err(); err != nil {
		return serve.Led{}, codeOf(err)
	}

	compacted := share.Compacted{Below: plog.CompactedBelow(log)}
	compacted.On = t.Config.Compact || compacted.Below > 0
	return serve.Led{Topic: t.Name, Epoch: epoch, Log: ledLog{log, s.node, epoch},
		Settled: s.node.Topology.Settled(log), Mirrored: t.Config.Mirror != "", Compacted: compacted}, 0
}

// codeOf returns one of the few codes that share consumers accept for a partition.
func codeOf(err error) int16 {
	switch {
	case errors.Is(err, plog.ErrDeleted):
		return kerr.UnknownTopicID.Code
	case errors.Is(err, plog.ErrDeposed), errors.Is(err, plog.ErrClosed):
		return kerr.NotLeaderForPartition.Code
	}
	return kerr.KafkaStorageError.Code
}

// ledLog is a serve.Log.
type ledLog struct {
	*plog.Log
	node  *api.Node
	epoch int32
}

func (l ledLog) Leads() bool {
	return l.node.Topology.Leads(l.Log) && l.node.Topology.Epoch(l.Log) == l.epoch
}

func (l ledLog) Offsets() plog.Offsets { return plog.Tiered(l.Log).Offsets() }

func (l ledLog) Read(ctx context.Context, in plog.ReadIn, out *plog.Fetch) error {
	return l.node.Core.Whole(l.Log).Read(ctx, in, out)
}

func (l ledLog) OffsetForTime(ctx context.Context, ms int64) (int64, error) {
	offset, _, err := l.node.Core.Whole(l.Log).OffsetForTime(ctx, ms)
	return offset, err
}

func (l ledLog) EpochEnd(ctx context.Context, epoch int32) (int64, error) {
	_, end, err := l.node.Core.Whole(l.Log).EpochEnd(ctx, epoch)
	return end, err
}
