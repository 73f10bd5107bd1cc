package main

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestDescribeShowsNodesOnlyOnACluster(t *testing.T) {
	sizes := kadm.DescribedAllLogDirs{}
	for node := int32(1); node <= 3; node++ {
		sizes[node] = kadm.DescribedLogDirs{"d": {Topics: kadm.DescribedLogDirTopics{"t": {0: {Size: 100 * int64(node)}}}}}
	}
	for want, p := range map[string]kadm.PartitionDetail{
		"PARTITION LEADER-EPOCH LOG-START HIGH-WATERMARK BYTES ERROR 0 0 -1 -1 100": {
			Topic: "t", Leader: 1, Replicas: []int32{1}, ISR: []int32{1}},
		"PARTITION LEADER REPLICAS ISR LEADER-EPOCH LOG-START HIGH-WATERMARK BYTES ERROR 0 2 1,2,3 2,3 0 -1 -1 200": {
			Topic: "t", Leader: 2, Replicas: []int32{1, 2, 3}, ISR: []int32{2, 3}},
	} {
		var out strings.Builder
		topic := describedTopic{Partitions: []describedPartition{describePartition(p, nil, nil, sizes)}}
		ok(t, printTopic(streams{out: &out}, topic))
		if got := strings.Join(strings.Fields(out.String()), " "); got != "id "+want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
