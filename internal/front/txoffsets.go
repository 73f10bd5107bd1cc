package front

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
)

// Advance is the arguments of Tx.Advance.
type Advance struct {
	Group    string
	From, To Position
}

func (a Advance) key() groupPartition {
	return groupPartition{a.Group, topicPartition{a.To.Topic, a.To.Partition}}
}

// AdvanceAll is Advance for several offsets. Those of one group share a request and a flush. An error comes with the
// index of the offset that has it.
func (tx *Tx) AdvanceAll(ctx context.Context, all []Advance) (failed int, _ error) {
	if len(all) == 0 {
		return 0, nil
	}

	t := tx.t
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.usable(); err != nil {
		return 0, err
	}

	byGroup := map[string][]Advance{}
	for _, a := range all {
		byGroup[a.Group] = append(byGroup[a.Group], a)
	}

	// The shared request does only what succeeds. After anything else each offset goes alone, which waits, retries and
	// explains. A transaction may stage an offset again.
	staged := map[string]bool{}
	for i, a := range all {
		if _, tried := staged[a.Group]; !tried {
			staged[a.Group] = t.mayShare(byGroup[a.Group]) && tx.stageGroup(ctx, byGroup[a.Group])
		}
		if staged[a.Group] {
			continue
		}

		if err := tx.advance(ctx, a.Group, a.From, a.To); err != nil {
			return i, t.doom(err)
		}
	}

	// This comes last, since a caller whose group has moved needs that error more. The abort undoes what is staged.
	for i, a := range all {
		if err := tx.caller.checkNotBeyond(ctx, a.To); err != nil {
			return i, t.doom(err)
		}
	}
	return 0, nil
}

// mayShare reports whether there are several offsets, each valid and the transaction's only one of its partition.
func (t *transaction) mayShare(all []Advance) bool {
	seen := map[groupPartition]bool{}
	for _, a := range all {
		_, before := t.staged[a.key()]
		if before || seen[a.key()] || t.checkAdvance(a.Group, a.From, a.To) != nil {
			return false
		}
		seen[a.key()] = true
	}
	return len(all) > 1
}

// stageGroup makes one attempt at the offsets of one group, and reports whether all are staged.
func (tx *Tx) stageGroup(ctx context.Context, all []Advance) bool {
	t, key := tx.t, groupKey(all[0].Group)
	req := &kmsg.TxnOffsetCommitRequest{Version: 5, TransactionalID: t.w.key.name, Group: key.name, Generation: -1,
		ProducerID: t.w.producer.pid, ProducerEpoch: t.w.producer.epoch}
	for _, a := range all {
		i := slices.IndexFunc(req.Topics, func(t kmsg.TxnOffsetCommitRequestTopic) bool { return t.Topic == a.To.Topic })
		if i < 0 {
			i = len(req.Topics)
			req.Topics = append(req.Topics, kmsg.TxnOffsetCommitRequestTopic{Topic: a.To.Topic})
		}

		p := kmsg.TxnOffsetCommitRequestTopicPartition{Partition: a.To.Partition, Offset: a.To.Offset, LeaderEpoch: -1}
		fronttag.AttachFrom(&p.UnknownTags, a.From.Offset)
		req.Topics[i].Partitions = append(req.Topics[i].Partitions, p)
	}

	t.begun = true
	staged := 0
	err := coordinate(ctx, tx.caller, key, req, func(resp *kmsg.TxnOffsetCommitResponse) (err *Error) {
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				if p.ErrorCode == 0 {
					staged++
				} else if !mayHaveHappened(err) {
					err = key.error(p.ErrorCode)
				}
			}
		}
		return err
	})

	t.filled = t.filled || staged > 0 || mayHaveHappened(err)
	if staged != len(all) {
		return false
	}
	for _, a := range all {
		t.noteStaged(a.key(), advance{a.From.Offset, a.To.Offset})
	}
	return true
}
