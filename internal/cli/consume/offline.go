package consume

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// NoLeader reports whether a request, or one of its shards, failed for lack of a leader.
func NoLeader(err error) bool {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok {
		return slices.ContainsFunc(shards.Errs, func(e kadm.ShardError) bool { return NoLeader(e.Err) })
	}
	return errors.Is(err, kerr.LeaderNotAvailable)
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
