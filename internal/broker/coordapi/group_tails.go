package coordapi

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/broker/tailwatch"
	"sekali/internal/clock"
	"sekali/internal/group"
	"sekali/internal/storage/store"
)

// A coordinator asks where a member has begun after the shortest pause, which then doubles up to the longest.
const (
	shortestTailPause = time.Second
	longestTailPause  = tailwatch.Lasts / 4
)

// latestOffset is the timestamp with which ListOffsets asks for the end of a log.
const latestOffset = -1

// tailAsks are partitions in which one group has no offset, and which have records that are older than the group.
type tailAsks map[store.TP]tailAsk

type tailAsk struct {
	topic    *store.Topic
	baseline *group.Baseline
	older    int64       // the records below it are older than the group
	start    group.Start // of an earlier member
	member   string      // which is about to begin there, and is to be watched; "" if none is
}

func (a tailAsk) ofGroup(tp store.TP) group.TP {
	return group.TP{Topic: tp.Topic, ID: a.topic.ID, Partition: tp.Partition}
}

func (asks tailAsks) members() map[group.TP]string {
	members := map[group.TP]string{}
	for tp, ask := range asks {
		members[ask.ofGroup(tp)] = ask.member
	}
	return members
}

// watchTails has the leaders watch a member that is about to begin. It returns where the member is to begin, as far as
// that differs from the baseline: behind the older records if an earlier member has skipped those, or else at -1.
func (s *Handlers) watchTails(r *api.Request, id string, asks tailAsks) map[store.TP]int64 {
	if len(asks) == 0 {
		return nil
	}

	client := api.WatchedClient(r.Caller, r.Header.ClientID)
	began := s.askTails(r.Caller.Context(), id, asks, &client)

	// A member that was sent behind the older records does not decide, so nothing follows from watching it.
	maps.DeleteFunc(asks, func(_ store.TP, ask tailAsk) bool { return ask.start == group.AtEnd || ask.member == "" })
	if len(asks) > 0 {
		go s.followTails(id, asks)
	}
	return began
}

// followTails asks until the member has begun in each partition, or no longer owns it. It goes on for a while in any
// case, since a watch takes time to settle.
func (s *Handlers) followTails(id string, asks tailAsks) {
	settled := s.clk.Mono() + tailwatch.Settles
	for pause := shortestTailPause; len(asks) > 0; pause = min(2*pause, longestTailPause) {
		if !clock.SleepUnless(s.clk, pause, s.stopped) {
			return
		}

		late := s.clk.Mono() >= settled
		s.askTails(context.Background(), id, asks, nil)
		if !late {
			continue
		}

		owned, _ := api.Await(func(done func(map[group.TP]bool, *kerr.Error)) {
			s.engine.Groups().StillOwned(id, asks.members(), done)
		})
		maps.DeleteFunc(asks, func(tp store.TP, ask tailAsk) bool { return !owned[ask.ofGroup(tp)] })
	}
}

// askTails asks the leaders once, and stores and returns what they have found. It leaves in asks the partitions in
// which the member has yet to begin.
func (s *Handlers) askTails(ctx context.Context, id string, asks tailAsks, of *tailwatch.Client) map[store.TP]int64 {
	topics := map[store.TP]*store.Topic{}
	for tp, ask := range asks {
		topics[tp] = ask.topic
	}

	// The id may be long. A group that is created again has another baseline, and so another subject.
	idSum := sha256.Sum256([]byte(id))
	told := s.askLeaders(ctx, topics, func(tp store.TP, p *kmsg.ListOffsetsRequestTopicPartition) {
		ask := tailwatch.Ask{Subject: fmt.Sprintf("%x/%d", idSum[:16], asks[tp].baseline.TimeMs), Older: asks[tp].older}
		if asks[tp].member != "" {
			ask.Client, ask.Owed = of, asks[tp].start == group.NotBegun
		}

		ask.Attach(&p.UnknownTags)
		p.Timestamp = latestOffset
	})

	begins, found := map[store.TP]int64{}, []group.Beginning(nil)
	for tp, p := range told {
		ask, result := asks[tp], tailwatch.ResultOf(&p.UnknownTags)
		switch {
		case result >= 0:
			begins[tp], ask.start = min(result, ask.older), group.AtEnd
		case result == tailwatch.Elsewhere && ask.start == group.NotBegun:
			ask.start = group.Elsewhere
		case result == tailwatch.Pending && ask.start == group.AtEnd && p.Offset <= ask.older:
			// No newer record is at stake, so the member decides anew. It may have been changed to "earliest".
			begins[tp], ask.start = -1, group.NotBegun
		}

		if result >= 0 || ask.start != asks[tp].start {
			found = append(found, group.Beginning{
				Topic: tp.Topic, Partition: tp.Partition, Start: ask.start, Offset: begins[tp], Of: ask.baseline})
		}

		asks[tp] = ask
		if result != tailwatch.Pending {
			delete(asks, tp)
		}
	}

	if len(found) > 0 { // a failure leaves the baseline as it was
		_, _ = api.Await(func(done func(struct{}, *kerr.Error)) {
			s.engine.Groups().SetStarts(id, found, func(code *kerr.Error) { done(struct{}{}, code) })
		})
	}
	return begins
}
