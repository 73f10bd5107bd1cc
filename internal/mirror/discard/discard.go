// Package discard deletes a topic of a mirror's target so that it can be copied anew: a copy that has failed, or a
// topic of the former source that cannot be adopted. It first keeps the records that the source does not have.
package discard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/keep"
	"sekali/internal/mirror/owner"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/source"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

// Plan is what goes with a topic.
type Plan struct {
	Topic  string `json:"topic"`
	Mirror string `json:"mirror,omitzero"` // if the topic is a copy

	Expired  []journal.Range `json:"expired"`   // the source has deleted them from the start of its log
	OnSource []journal.Range `json:"on_source"` // the source has them, unless it has compacted them
	Kept     []journal.Range `json:"kept"`      // the source does not have them, or they wait in the journal

	Unreadable string `json:"unreadable,omitzero"` // names those that a damaged journal cannot give; they are lost

	Positions []target.GroupPosition `json:"positions"`
}

// Job is the discarding of topics from one cluster.
type Job struct {
	Target *target.Client
	Source *source.Client // without one, all records are kept
}

// Preview returns what Execute would do now, and changes nothing.
func (j Job) Preview(ctx context.Context, topic string) (plan Plan, err error) {
	err = retry.Briefly(ctx, func() error {
		has, from, err := j.find(ctx, topic)
		if err != nil {
			return err
		}

		var tails []journal.Tail
		plan, tails, err = j.survey(ctx, topic, has, from)
		if err == nil {
			err = j.keep(ctx, &plan, has, tails, keep.Keeper.Measure)
		}
		return err
	})
	return plan, err
}

// Execute keeps what the source lacks, and deletes the topic. It can be interrupted and repeated.
func (j Job) Execute(ctx context.Context, topic string) (plan Plan, err error) {
	var has target.Topic
	var from *origin
	err = retry.Briefly(ctx, func() (err error) {
		has, from, err = j.find(ctx, topic)
		if err != nil {
			return err
		}
		has, err = j.fence(ctx, topic, has)
		if err != nil {
			return err
		}

		var tails []journal.Tail
		plan, tails, err = j.survey(ctx, topic, has, from)
		if err == nil {
			err = j.keep(ctx, &plan, has, tails, keep.Keeper.Keep)
		}
		return err
	})

	w := j.Target.As(has.Owner)
	if err == nil {
		err = retry.Briefly(ctx, func() error { return w.Delete(ctx, has.ID) })
	}

	// After a failure the fence of an ordinary topic comes off again, so that its clients can go on.
	if err != nil && has.Owner.Name == owner.Discarding && w.Release(ctx, []string{topic})[0] != nil {
		err = fmt.Errorf("%w; topic %s stays read-only until the command is repeated", err, topic)
	}
	return plan, err
}

// find returns a topic of the target, and the source's topic of that name if there is one.
func (j Job) find(ctx context.Context, topic string) (target.Topic, *origin, error) {
	topics, err := j.Target.Topics(ctx)
	has, exists := topics[topic]

	// A filter that matches every name rejects only the topics that no mirror copies.
	anyName, _ := (&journal.State{Scope: journal.Scope{Topics: ".*"}}).Filter()
	switch {
	case err != nil:
		return has, nil, err
	case !exists:
		return has, nil, retry.Final(fmt.Errorf("the target has no topic %s", topic))
	case !anyName.Topic(topic):
		return has, nil, retry.Final(fmt.Errorf("topic %s is internal, so no mirror would copy it anew", topic))
	case j.Source == nil:
		return has, nil, nil
	}

	from, err := findOrigin(ctx, j.Source, topic, has)
	return has, from, err
}

// fence stops the clients of an ordinary topic, so that nothing arrives between the keeping and the deletion. A copy
// gets only what the source has.
func (j Job) fence(ctx context.Context, topic string, has target.Topic) (target.Topic, error) {
	if has.Owner.Name != "" && has.Owner.Name != owner.Discarding {
		return has, nil
	}

	if has.Owner.Name == "" {
		has.Owner = target.Owner{Name: owner.Discarding, Generation: time.Now().UnixMilli()}
		if err := j.Target.As(has.Owner).Claim(ctx, []target.Claim{{Topic: topic}})[0]; err != nil {
			return has, err
		}
	}

	now, err := j.Target.Topics(ctx) // it may have grown before the fence
	if err == nil && (now[topic].ID != has.ID || now[topic].Owner != has.Owner) {
		err = errors.New("the topic has changed meanwhile")
	}
	if err != nil {
		return has, err
	}

	has = now[topic]
	at := partitions(topic, has)
	for i, got := range j.Target.As(has.Owner).Ends(ctx, at) { // it waits for the appends that are under way
		err = cmp.Or(err, standby.About(at[i], got.Err))
	}
	return has, err
}

func partitions(topic string, has target.Topic) []target.Partition {
	at := make([]target.Partition, has.Partitions)
	for i := range at {
		at[i] = target.Partition{Topic: topic, Partition: int32(i)}
	}
	return at
}

// survey returns a plan without its kept records, and the tails that have those.
func (j Job) survey(
	ctx context.Context, topic string, has target.Topic, from *origin,
) (plan Plan, tails []journal.Tail, err error) {
	plan.Topic = topic
	if has.Owner.Name != owner.Discarding {
		plan.Mirror = has.Owner.Name
	}

	at := partitions(topic, has)
	for i, b := range j.Target.Bounds(ctx, at) {
		s := split{Tail: journal.Tail{Topic: topic, TopicID: has.ID, Partition: int32(i), From: b.Start, Next: b.End}}
		err = standby.About(at[i], b.Err)
		if err == nil && from != nil {
			err = from.compare(ctx, j.Target, &s)
		}
		if err != nil {
			return plan, nil, err
		}

		if s.expired.Bytes > 0 {
			plan.Expired = append(plan.Expired, s.expired)
		}
		if s.common.Bytes > 0 {
			plan.OnSource = append(plan.OnSource, s.common)
		}
		if s.From < s.Next {
			tails = append(tails, s.Tail)
		}
	}

	plan.Positions, _, err = j.Target.Positions(ctx, func(name string) bool { return name == topic })
	return plan, tails, err
}
