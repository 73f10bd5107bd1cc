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

	// stepWait bounds each of the three steps of a round: the reads for the coordinators' questions, the wait for their
	// replies, and the reads of gaps. Together they are below permitLife, so that one coordinator that hangs holds up no
	// other reader's topic.
	stepWait = 2 * time.Second

	// A permit takes two rounds, and one more if a coordinator has a question. finishWait bounds them all at a stop.
	finishRounds = 3
	finishWait   = time.Second
)

// Leader is what a Keeper needs of a node that serves.
type Leader struct {
	// Partitions returns how many a topic has.
	Partitions func(topic [16]byte) int32
	// Cause returns why a reader holds a topic.
	Cause func(reader, topic string, id [16]byte) Cause
	// Retain applies retention to a partition now, and so asks for a permit if anything has expired.
	Retain func(serve.Key)
	// Lead and Call are as in serve.Config.
	Lead func(serve.Key) (serve.Led, int16)
	Call func(call share.Call, done func(share.Reply))
}

// held is a partition that this node leads, and that readers hold.
type held struct {
	serve.Key
	serve.Led
	readers []string
}

// Run asks the readers until stop is closed.
func (k *Keeper) Run(node Leader, stop <-chan struct{}) {
	ctx, cancel := until(stop)
	defer cancel()

	for clock.SleepUnless(k.clk, roundEvery, stop) {
		k.round(ctx, node)
	}
}

// FinishDue gets the permits for the retention that ends a brief run, when the coordinators have closed. A program
// whose runs are shorter than the rounds would otherwise never delete a record of a held topic.
func (k *Keeper) FinishDue(ctx context.Context, node Leader) {
	ctx, cancel := clock.WithTimeout(ctx, k.clk, finishWait)
	defer cancel()

	k.lists.update(ctx)
	for _, h := range k.led(node) {
		if ctx.Err() == nil {
			node.Retain(h.Key)
		}
	}

	for range finishRounds {
		k.round(ctx, node)
	}
}

func (k *Keeper) round(ctx context.Context, node Leader) {
	if !k.turn.take(ctx) {
		return
	}
	defer k.turn.end()

	all := k.led(node)
	calls := k.plan(all)
	if len(calls) > 0 {
		k.answerQuestions(ctx, node, calls)
		k.exchange(ctx, node, calls)
		k.passGaps(ctx, all)
	}

	var found []status.Finding
	for _, h := range all {
		found = append(found, k.look(node, h)...)
	}
	found = found[:min(len(found), findingsMax)]
	k.findings.Store(&found)
}

// led lists the partitions in a fixed order, so that a simulated run can be repeated. A mirror's copy is left out: it
// applies no retention, and only the source knows what its readers have finished.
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

// plan forgets all other partitions, and returns a call for each reader that has something to be asked or told. A
// queue is told of every new log start, so that it counts what a size limit or a trim has taken although no worker
// fetches.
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
		for _, reader := range h.readers {
			s := p.readers[reader]
			if s.logStart == at.Start && len(p.expired) == 0 {
				*s = standing{at: now, logStart: at.Start} // an answer that is not renewed permits nothing
				continue
			}

			if calls[reader] == nil {
				calls[reader] = &share.Call{Group: reader, Retention: true}
			}
			part.Answer = s.question
			calls[reader].Parts = append(calls[reader].Parts, part)
		}
	}

	k.partitions = kept
	return calls
}

// follow drops what is known of deleted segments, of readers that no longer hold, and from an earlier leadership.
func (p *partition) follow(h held, logStart int64, now time.Duration) {
	p.expired = slices.DeleteFunc(p.expired, func(end int64) bool { return end <= logStart })

	maps.DeleteFunc(p.readers, func(reader string, _ *standing) bool {
		return p.epoch != h.Epoch || !slices.Contains(h.readers, reader)
	})
	p.epoch = h.Epoch

	for _, reader := range h.readers {
		if p.readers[reader] == nil {
			p.readers[reader] = &standing{at: now, logStart: -1}
		}
	}
}

// answerQuestions looks up what the coordinators have asked. A question that is left without an answer comes again.
func (k *Keeper) answerQuestions(ctx context.Context, node Leader, calls map[string]*share.Call) {
	ctx, cancel := clock.WithTimeout(ctx, k.clk, stepWait)
	defer cancel()

	for _, reader := range slices.Sorted(maps.Keys(calls)) {
		for i := range calls[reader].Parts {
			part := &calls[reader].Parts[i]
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
func (k *Keeper) exchange(ctx context.Context, node Leader, calls map[string]*share.Call) {
	type replied struct {
		call  *share.Call
		reply share.Reply
	}
	ctx, cancel := clock.WithTimeout(ctx, k.clk, stepWait)
	defer cancel()

	sent, replies := k.clk.Mono(), make(chan replied, len(calls))
	for _, reader := range slices.Sorted(maps.Keys(calls)) {
		call := calls[reader]
		node.Call(*call, func(reply share.Reply) { replies <- replied{call, reply} })
	}

	for range calls {
		select {
		case r := <-replies:
			k.hear(r.call, r.reply, sent)
		case <-ctx.Done():
			return
		}
	}
}

// hear takes in a reader's reply. An answer ages from when its call was sent, since it may describe any moment after.
func (k *Keeper) hear(call *share.Call, reply share.Reply, sent time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()

	for i, out := range reply.Parts {
		in := &call.Parts[i]
		s := k.partitions[serve.Key{Topic: in.ID, Partition: in.Partition}].readers[call.Group]
		s.question = out.Ask
		if out.Code == 0 && out.Ask.Kind == share.NoQuestion {
			*s = standing{
				answered: true, at: sent, start: out.Start, yielded: min(in.Expired, out.Start), logStart: in.LogStart,
				gap: s.gap,
			}
		}
	}
}
