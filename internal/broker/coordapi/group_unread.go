package coordapi

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/group"
	"sekali/internal/front/fronttag"
	"sekali/store"
)

// tagUnread adds to the partitions of a group's response what it has not read there. The topics of out are those of
// wanted, since the newer versions leave their names out. A partition without an offset is added if the group has
// an age or a loss there, and so is its topic if the request is for all topics.
func (s *Handlers) tagUnread(ctx context.Context, out *kmsg.OffsetFetchResponseGroup, wanted []wantedTopic,
	offsets map[group.TP]group.Fetched, forAll bool) {
	byTP := map[store.TP]fronttag.Unread{}
	for _, at := range s.unread.Measure(ctx, []group.Summary{{Info: group.Info{Group: out.Group}, Offsets: offsets}}) {
		tp := at.TP()
		byTP[tp] = fronttag.Unread{AgeMs: at.Age.Milliseconds(), Lost: at.Lost}
		if !at.Implied || at.Age == 0 && at.Lost == 0 {
			continue
		}

		i := slices.IndexFunc(wanted, func(t wantedTopic) bool { return t.name == tp.Topic })
		if i < 0 && forAll {
			i, wanted = len(wanted), append(wanted, wantedTopic{name: tp.Topic})
			out.Topics = append(out.Topics, kmsg.OffsetFetchResponseGroupTopic{Topic: tp.Topic, TopicID: at.TopicID()})
		}
		if i >= 0 && !slices.Contains(wanted[i].partitions, tp.Partition) {
			out.Topics[i].Partitions = append(out.Topics[i].Partitions, kmsg.OffsetFetchResponseGroupTopicPartition{
				Partition: tp.Partition, Offset: -1, LeaderEpoch: -1, Metadata: new("")})
		}
	}

	for i, t := range out.Topics {
		for j := range t.Partitions {
			p := &t.Partitions[j]
			if found, ok := byTP[store.TP{Topic: wanted[i].name, Partition: p.Partition}]; ok {
				found.Attach(&p.UnknownTags)
			}
		}
	}
}
