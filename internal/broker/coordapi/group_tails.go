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

// firstTailCheck is when a coordinator first asks where a member has begun. The pause then doubles.
const firstTailCheck = time.Second

// latestOffset is the timestamp with which ListOffsets asks for the end of a log.
const latestOffset = -1

// tailAsks are partitions in which one group has no offset, and which have records that are older than the group.
type tailAsks map[store.TP]tailAsk

type tailAsk struct {
	topic    *store.Topic
	baseline *group.Baseline
	older    int64 // the records below it are older than the group
	skipped  bool  // an earlier member has skipped them
	begins   bool  // a member is about to begin there, and is to be watched
}

// owesNewer reports whether a member that asks for the end is to get the records since the baseline. That holds just
// after the subscription, and wherever a group that skips in other partitions has yet to begin.
func (a tailAsk) owesNewer(wallMs int64) bool {
	recent := wallMs-a.baseline.TimeMs < tailwatch.Lasts.Milliseconds()
	return recent || !a.skipped && len(a.baseline.Skipped) > 0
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
	maps.DeleteFunc(asks, func(_ store.TP, ask tailAsk) bool { return ask.skipped || !ask.begins })
	if len(asks) > 0 {
		go s.followTails(id, asks)
	}
	return began
}

// followTails asks until the member has begun everywhere, or the watches have ended.
func (s *Handlers) followTails(id string, asks tailAsks) {
	for pause := firstTailCheck; len(asks) > 0 && pause < tailwatch.Lasts/2; pause *= 2 {
		if !clock.SleepUnless(s.clk, pause, s.stopped) {
			return
		}
		s.askTails(context.Background(), id, asks, nil)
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
		if asks[tp].begins {
			ask.Client, ask.Owed = of, asks[tp].owesNewer(s.clk.Wall())
		}

		ask.Attach(&p.UnknownTags)
		p.Timestamp = latestOffset
	})

	begins, tails := map[store.TP]int64{}, []group.Tail(nil)
	for tp, p := range told {
		ask, result := asks[tp], tailwatch.ResultOf(&p.UnknownTags)
		switch {
		case result >= 0:
			begins[tp] = min(result, ask.older)
			delete(asks, tp)
		case result != tailwatch.Pending:
			delete(asks, tp)
			continue
		case ask.skipped && p.Offset <= ask.older:
			// No newer record is at stake, so the member decides anew. It may have been changed to "earliest".
			begins[tp], ask.skipped = -1, false
			asks[tp] = ask
		default:
			continue
		}
		tails = append(tails, group.Tail{Topic: tp.Topic, Partition: tp.Partition, Offset: begins[tp], Of: ask.baseline})
	}

	if len(tails) > 0 { // a failure leaves the baseline as it was
		_, _ = api.Await(func(done func(struct{}, *kerr.Error)) {
			s.engine.Groups().SetTails(id, tails, func(code *kerr.Error) { done(struct{}{}, code) })
		})
	}
	return begins
}
