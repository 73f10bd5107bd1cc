package coordapi

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/group"
	"sekali/internal/front/fronttag"
	"sekali/store"
)

// tagUnread adds to the partitions of a group's response what it has not read there. The topics of out are those of
// wanted, since the newer versions leave their names out.
func (s *Handlers) tagUnread(ctx context.Context, out *kmsg.OffsetFetchResponseGroup, wanted []wantedTopic,
	offsets map[group.TP]group.Fetched) {
	byTP := map[store.TP]fronttag.Unread{}
	for _, at := range s.unread.Measure(ctx, []group.Summary{{Info: group.Info{Group: out.Group}, Offsets: offsets}}) {
		byTP[at.TP()] = fronttag.Unread{AgeMs: at.Age.Milliseconds(), Lost: at.Lost}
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
