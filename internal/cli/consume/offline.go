package consume

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sekali/internal/clock"
	"sekali/internal/front/fronttag"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// electionErrors are the responses for a partition while its leader changes.
var electionErrors = []error{kerr.LeaderNotAvailable, kerr.NotLeaderForPartition, kerr.OffsetNotAvailable,
	kerr.FencedLeaderEpoch, kerr.UnknownLeaderEpoch}

// NoLeader reports whether a request, or one of its shards, failed for lack of a leader.
func NoLeader(err error) bool { return failedWith(err, kerr.LeaderNotAvailable) }

// electing reports whether a request failed in a way that ends with an election.
func electing(err error) bool {
	return slices.ContainsFunc(electionErrors, func(target error) bool { return failedWith(err, target) })
}

// failedWith is errors.Is that looks into the shards of a request too.
func failedWith(err, target error) bool {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok {
		return slices.ContainsFunc(shards.Errs, func(e kadm.ShardError) bool { return failedWith(e.Err, target) })
	}
	return errors.Is(err, target)
}

// outlastElections repeats try while it meets an election. If ctx ends first, it returns the election's error.
func outlastElections(ctx context.Context, try func() error) error {
	err := try()
	for electing(err) && clock.SleepUnless(clock.Real(), pollWait, ctx.Done()) {
		if again := try(); again == nil || ctx.Err() == nil {
			err = again
		}
	}
	return err
}

// describeLeaders returns the metadata of the partitions' topics, or an error if it lacks the leader of one of them.
func describeLeaders(ctx context.Context, cl *kgo.Client, partitions []Partition) (*kmsg.MetadataResponse, error) {
	req := kmsg.NewPtrMetadataRequest()
	fronttag.Mark(&req.UnknownTags)

	named, chosen := map[string]bool{}, map[Partition]bool{}
	for _, p := range partitions {
		if !named[p.Topic] {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &p.Topic})
		}
		named[p.Topic], chosen[p] = true, true
	}
	if len(named) == 0 { // the request would stand for all topics
		return &kmsg.MetadataResponse{}, nil
	}

	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}

	for _, t := range resp.Topics {
		if t.Topic == nil {
			continue
		}

		leaderless := func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Leader < 0 && chosen[Partition{*t.Topic, p.Partition}]
		}
		if t.ErrorCode == kerr.LeaderNotAvailable.Code || slices.ContainsFunc(t.Partitions, leaderless) {
			return nil, fmt.Errorf("topic %s: %w", *t.Topic, kerr.LeaderNotAvailable)
		}
	}
	return resp, nil
}

// noticeLeaderless reports each partition that has lost its leader, once.
func (s *session) noticeLeaderless(fetches kgo.Fetches) {
	for _, f := range fetches.Errors() {
		if p := (Partition{f.Topic, f.Partition}); NoLeader(f.Err) && !s.leaderless[p] {
			s.leaderless[p] = true
			s.Notice(fmt.Sprintf("a partition of %s has no leader; still trying", f.Topic))
		}
	}
}

// checkLeaders returns an error if a partition that is still to be read has no leader. The client would wait for one
// without end.
func (s *session) checkLeaders(ctx context.Context) error {
	s.mu.Lock()
	open := slices.Collect(maps.Keys(s.open))
	s.mu.Unlock()

	if _, err := describeLeaders(ctx, s.cl, open); NoLeader(err) {
		return err
	}
	return nil
}

// Offline returns an error that names the partitions without a leader, or nil if there are none.
func Offline(topics kadm.TopicDetails) error {
	var names []string
	for _, t := range topics.Sorted() {
		for _, p := range t.Partitions.Sorted() {
			if p.Leader < 0 {
				names = append(names, fmt.Sprintf("%s-%d", t.Topic, p.Partition))
			}
		}
	}

	if len(names) == 0 {
		return nil
	}
	return fmt.Errorf("%s: offline or without a leader: %.500s; sekali cluster status or the daemon's log has the "+
		"cause, see docs/recovery.md",
		kerr.LeaderNotAvailable.Message, strings.Join(names, ", "))
}
