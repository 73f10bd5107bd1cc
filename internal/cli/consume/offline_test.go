package consume

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestOfflinePartitionIsNamed(t *testing.T) {
	if !NoLeader(&kadm.ShardErrors{Errs: []kadm.ShardError{{Err: kerr.LeaderNotAvailable}}}) || NoLeader(nil) {
		t.Error("the error of a shard is not recognised")
	}
	partitions := kadm.PartitionDetails{0: {}}
	topics := kadm.TopicDetails{"t": {Topic: "t", Partitions: partitions}}
	if err := Offline(topics); err != nil {
		t.Error(err)
	}
	partitions[1] = kadm.PartitionDetail{Partition: 1, Leader: -1}
	if err := Offline(topics); err == nil || !strings.Contains(err.Error(), "leader: t-1;") {
		t.Error(err)
	}
}
