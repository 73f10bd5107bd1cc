package hold

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/status"
	"sekali/internal/share"
	"sekali/internal/share/serve"
)

const (
	roundEvery = time.Second

	// stepWait bounds the reads of a round, and then its wait for the coordinators. Both together are well below
	// permitLife, so that one coordinator that hangs holds up no other queue's topic.
	stepWait = 2 * time.Second
)

// Leader is what a Keeper needs of a node that serves.
type Leader struct {
	// Partitions returns how many a topic has.
	Partitions func(topic [16]byte) int32
	// Cause returns why a queue holds a topic.
	Cause func(queue, topic string, id [16]byte) Cause
	// Lead and Call are as in serve.Config.
	Lead func(serve.Key) (serve.Led, int16)
	Call func(call share.Call, done func(share.Reply))
}

// held is a partition that this node leads, and that queues hold.
type held struct {
	serve.Key
	serve.Led
	queues []string
}

// Run asks the queues until stop is closed.
func (k *Keeper) Run(node Leader, stop <-chan struct{}) {
	for clock.SleepUnless(k.clk, roundEvery, stop) {
		k.round(node, stop)
	}
}

func (k *Keeper) round(node Leader, stop <-chan struct{}) {
	all := k.led(node)
	calls := k.plan(all)
	if len(calls) > 0 {
		k.answerQuestions(node, calls)
		k.exchange(node, calls, stop)
	}

	var found []status.Finding
	for _, h := range all {
		found = append(found, k.look(node, h)...)
	}
	found = found[:min(len(found), findingsMax)]
	k.findings.Store(&found)
}

// led lists the partitions in a fixed order, so that a simulated run can be repeated. A mirror's copy is left out: it
// applies no retention, and only the source knows what its queues have finished.
func (k *Keeper) led(node Leader) (all []held) {
	byTopic, _ := k.holders()
	byID := func(a, b [16]byte) int { return bytes.Compare(a[:], b[:]) }

	for _, topic := range slices.SortedFunc(maps.Keys(byTopic), byID) {
		for n := range node.Partitions(topic) {
			key := serve.Key{Topic: topic, Partition: n}
			led, code := node.Lead(key)
			if code == 0 && led.Settled && !led.Mirrored {
				all = append(all, held{key, led, byTopic[topic]})
			}
		}
	}
	return all
}

// plan forgets all other partitions, and returns a call for each queue that has something to be asked or told. A queue
// is told of every new log start, so that it counts what a size limit or a trim has taken although no worker fetches.
func (k *Keeper) plan(all []held) map[string]*share.Call {
	k.mu.Lock()
	defer k.mu.Unlock()

	now := k.clk.Mono()
	calls := map[string]*share.Call{}
	kept := map[serve.Key]*partition{}

	for _, h := range all {
		p, at := k.partition(h.Key), h.Log.Offsets()
		p.follow(h, at.Start, now)
		kept[h.Key] = p

		part := share.Part{
			TP:          share.TP{Topic: h.Led.Topic, ID: h.Key.Topic, Partition: h.Partition},
			LeaderEpoch: h.Epoch, LogStart: at.Start, Stable: at.Stable, High: at.High,
			Expired: p.finishedEnd(now),
		}
		for _, queue := range h.queues {
			s := p.queues[queue]
			if s.logStart == at.Start && len(p.expired) == 0 {
				*s = standing{at: now, logStart: at.Start} // an answer that is not renewed permits nothing
				continue
			}

			if calls[queue] == nil {
				calls[queue] = &share.Call{Group: queue, Retention: true}
			}
			part.Answer = s.question
			calls[queue].Parts = append(calls[queue].Parts, part)
		}
	}

	k.partitions = kept
	return calls
}

// follow drops what is known of deleted segments, of queues that no longer hold, and from an earlier leadership.
func (p *partition) follow(h held, logStart int64, now time.Duration) {
	p.expired = slices.DeleteFunc(p.expired, func(end int64) bool { return end <= logStart })

	maps.DeleteFunc(p.queues, func(queue string, _ *standing) bool {
		return p.epoch != h.Epoch || !slices.Contains(h.queues, queue)
	})
	p.epoch = h.Epoch

	for _, queue := range h.queues {
		if p.queues[queue] == nil {
			p.queues[queue] = &standing{at: now, logStart: -1}
		}
	}
}

// answerQuestions looks up what the coordinators have asked. A question that is left without an answer comes again.
func (k *Keeper) answerQuestions(node Leader, calls map[string]*share.Call) {
	ctx, cancel := clock.WithTimeout(context.Background(), k.clk, stepWait)
	defer cancel()

	for _, queue := range slices.Sorted(maps.Keys(calls)) {
		for i := range calls[queue].Parts {
			part := &calls[queue].Parts[i]
			if part.Answer.Kind != share.NoQuestion {
				part.Answer = answer(ctx, node, part)
			}
		}
	}
}

func answer(ctx context.Context, node Leader, part *share.Part) share.Question {
	led, code := node.Lead(serve.Key{Topic: part.ID, Partition: part.Partition})
	if code != 0 || led.Epoch != part.LeaderEpoch {
		return share.Question{}
	}

	q, err := part.Answer, error(nil)
	if q.Kind == share.EpochEnd {
		q.Offset, err = led.Log.EpochEnd(ctx, int32(q.Of))
	} else {
		q.Offset, err = led.Log.OffsetForTime(ctx, q.Of)
	}
	if err != nil {
		return share.Question{}
	}
	return q
}

// exchange sends the calls, and takes in the replies that come in time.
func (k *Keeper) exchange(node Leader, calls map[string]*share.Call, stop <-chan struct{}) {
	type replied struct {
		call  *share.Call
		reply share.Reply
	}
	ctx, cancel := clock.WithTimeout(context.Background(), k.clk, stepWait)
	defer cancel()

	sent, replies := k.clk.Mono(), make(chan replied, len(calls))
	for _, queue := range slices.Sorted(maps.Keys(calls)) {
		call := calls[queue]
		node.Call(*call, func(reply share.Reply) { replies <- replied{call, reply} })
	}

	for range calls {
		select {
		case r := <-replies:
			k.hear(r.call, r.reply, sent)
		case <-ctx.Done():
			return
		case <-stop:
			return
		}
	}
}

// hear takes in a queue's reply. An answer ages from when its call was sent, since it may describe any moment after.
func (k *Keeper) hear(call *share.Call, reply share.Reply, sent time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()

	for i, out := range reply.Parts {
		in := &call.Parts[i]
		s := k.partitions[serve.Key{Topic: in.ID, Partition: in.Partition}].queues[call.Group]
		s.question = out.Ask
		if out.Code == 0 && out.Ask.Kind == share.NoQuestion {
			yielded := min(in.Expired, out.Start)
			*s = standing{answered: true, at: sent, start: out.Start, yielded: yielded, logStart: in.LogStart}
		}
	}
}
