package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/cli/failfast"
	"sekali/internal/front/fronttag"
	"sekali/internal/share"
)

// This file is what the group commands do differently for a queue. Its start offsets stand in for committed ones.

const queueBusy = "it has members or workers, locked records, an open transaction or unwritten dead letters; stop " +
	"its workers, and wait for their locks, their sessions and the letters"

// queueBacklog counts the records of a partition that a queue has delivered and that are not done.
type queueBacklog struct {
	Locked  int64 `json:"locked"`
	Claimed int64 `json:"claimed"`
	Dead    int64 `json:"dead"`
}

func isQueue(ctx context.Context, cl *kgo.Client, group string) (bool, error) {
	listed, err := groupQuery{names: []string{group}}.list(ctx, cl)
	return listed[group].GroupType == share.Type, err
}

// groupOffsets returns the committed offsets of a group, or the start offsets of a queue.
func groupOffsets(ctx context.Context, adm *kadm.Client, group string, queue bool) (kadm.OffsetResponses, error) {
	return failfast.Coordinator(ctx, func() (kadm.OffsetResponses, error) { return offsetsOnce(ctx, adm, group, queue) })
}

func offsetsOnce(ctx context.Context, adm *kadm.Client, group string, queue bool) (kadm.OffsetResponses, error) {
	if !queue {
		return adm.FetchOffsets(ctx, group)
	}

	described, err := adm.DescribeShareGroupOffsets(ctx, group)
	d := described[group]
	all := kadm.OffsetResponses{}
	if errors.Is(d.Err, kerr.GroupIDNotFound) {
		return all, nil
	}

	d.Offsets.Each(func(o kadm.ShareOffset) {
		if o.StartOffset >= 0 {
			all.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.StartOffset}})
		}
	})
	return all, errors.Join(err, d.Err, d.Offsets.Error())
}

func resetQueue(ctx context.Context, adm *kadm.Client, group string, offsets kadm.Offsets) error {
	results, err := adm.AlterShareGroupOffsets(ctx, group, offsets)
	return explainBusy(errors.Join(err, results.Error()))
}

func explainBusy(err error) error {
	if errors.Is(err, kerr.NonEmptyGroup) {
		return explain(err, queueBusy)
	}
	return err
}

func (c *groupDeleteOffsetsCmd) checkWholeTopics() error {
	for _, word := range c.Topics {
		if strings.Contains(word, ":") {
			return fmt.Errorf("--topic %s: a queue forgets only whole topics", cell(word))
		}
	}
	return nil
}

func (c *groupDeleteOffsetsCmd) deleteOfQueue(ctx context.Context, adm *kadm.Client, plan []offsetStep) error {
	set := kadm.TopicsSet{}
	for _, s := range plan {
		set.Add(s.Topic, s.Partition)
	}

	results, err := adm.DeleteShareGroupOffsets(ctx, c.Group, set.Topics()...)
	err = explainBusy(err)
	for i, s := range plan {
		result, ok := results[s.Topic]
		err = errors.Join(err, plan[i].settle(ok, explainBusy(result)))
	}
	return err
}

// queue adds the members and the progress of a share group.
func (g *describedGroup) queue(ctx context.Context, cl *kgo.Client) error {
	adm := kadm.NewClient(cl)
	described, err := adm.DescribeShareGroups(ctx, g.Group)
	d := described[g.Group]
	err = errors.Join(err, d.Err)
	if err != nil {
		return err
	}

	g.State = d.GroupState
	g.Assignor = d.Assignor
	g.Epoch = d.GroupEpoch
	for _, m := range d.Members {
		g.Members = append(g.Members, describedMember{ID: m.MemberID, Client: m.ClientID, Host: m.ClientHost,
			Epoch: m.MemberEpoch, Partitions: topicsOf(m.Assignment)})
	}

	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: g.Group}}}
	fronttag.Mark(&req.UnknownTags)
	fronttag.AskWhy(&req.UnknownTags)
	fronttag.AskWithheld(&req.Groups[0].UnknownTags)
	resp, err := req.RequestWith(ctx, failfast.Node(cl, d.Coordinator.NodeID)) // the client's own routing drops the tag
	if err != nil {
		return err
	}

	for _, group := range resp.Groups {
		if err := kerr.ErrorForCode(group.ErrorCode); err != nil {
			return explain(err, textOf(group.ErrorMessage))
		}

		why := fronttag.QueueDiagnosisOf(&group.UnknownTags)
		g.Cause, g.Diagnosis, g.nextStep = why.Cause, why.Text, why.Next
		g.withheld, _ = fronttag.Withheld(&group.UnknownTags)
		for i := range group.Topics {
			g.addProgress(ctx, adm, &group.Topics[i])
		}
	}
	return nil
}

func (g *describedGroup) addProgress(ctx context.Context, adm *kadm.Client,
	t *kmsg.DescribeShareGroupOffsetsResponseGroupTopic) {
	ends, err := adm.ListEndOffsets(ctx, t.Topic)
	for _, p := range t.Partitions {
		o := describedOffset{Topic: t.Topic, Partition: p.Partition, Committed: p.StartOffset, End: -1, Lag: p.Lag}
		if n, ok := fronttag.BacklogOf(&p.UnknownTags); ok {
			o.Queue = &queueBacklog{n.Acquired, n.Staged, n.Dead}
			f, _ := fronttag.FiguresOf(&p.UnknownTags)
			g.Dropped += f.Dropped
			g.Parked += f.Parked
			g.dead += n.Dead
		}

		switch end, ok := ends.Lookup(t.Topic, p.Partition); {
		case p.ErrorCode != 0:
			o.Error = kerr.TypedErrorForCode(p.ErrorCode).Message
			o.Lag = -1
		case end.Err != nil:
			o.Error = end.Err.Error()
		case ok:
			o.End = end.Offset
		default:
			o.Error = whyUnlisted(err)
		}

		g.Offsets = append(g.Offsets, o)
		g.Lag += max(o.Lag, 0)
	}

	g.endsErr = errors.Join(g.endsErr, explainOffsets(ctx, adm, err, t.Topic))
}

func (g *describedGroup) printProgress(io streams) error {
	var rows [][]string
	for _, o := range g.Offsets {
		n := cmp.Or(o.Queue, &queueBacklog{-1, -1, -1})
		rows = append(rows, []string{o.Topic, strconv.Itoa(int(o.Partition)), known(o.Committed), known(o.End),
			known(o.Lag), known(n.Locked), known(n.Claimed), known(n.Dead), o.Error})
	}

	head := []string{"TOPIC", "PARTITION", "START", "END", "LAG", "LOCKED", "CLAIMED", "DEAD", "ERROR"}
	err := printTable(io.out, head, rows)

	if g.Dropped+g.Parked+g.dead > 0 {
		fmt.Fprintf(io.out, "\nRecords were given up: dropped %d, parked %d, dead %d; see: sekali queue describe\n",
			g.Dropped, g.Parked, g.dead)
	}
	return err
}
