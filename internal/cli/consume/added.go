package consume

import (
	"context"
	"time"

	"sekali/internal/clock"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// addedEvery is how often a reader without an end looks for new partitions.
const addedEvery = time.Second

// followAdded reads each partition that the topics gain from its start, until ctx ends.
func (s *session) followAdded(ctx context.Context) {
	for clock.SleepUnless(clock.Real(), addedEvery, ctx.Done()) {
		req := kmsg.NewPtrMetadataRequest()
		for _, topic := range s.Topics {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
		}
		resp, err := req.RequestWith(ctx, s.cl)
		if err != nil {
			continue // watch reports a broker that is gone
		}

		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if t.Topic != nil && s.adopt(Partition{*t.Topic, p.Partition}) {
					s.cl.AddConsumePartitions(assignment{*t.Topic: {p.Partition: kgo.NewOffset().AtStart()}})
				}
			}
		}
	}
}

// adopt notes a partition, and reports whether it is new.
func (s *session) adopt(p Partition) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, known := s.next[p]
	if !known {
		s.next[p] = 0
	}
	return !known
}
