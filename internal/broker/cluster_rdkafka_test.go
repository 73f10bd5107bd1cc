package broker

import (
	"slices"
	"testing"

	"sekali/internal/cluster"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLibrdkafkaKeepsANodeThatIsDown(t *testing.T) {
	inBubble(t, testLibrdkafkaKeepsANodeThatIsDown)
}

func testLibrdkafkaKeepsANodeThatIsDown(t *testing.T) {
	c := startTrio(t, nil)
	c.create("alone", 1, 3)
	c.kill(3)
	c.await("the fence", func(v *cluster.View) bool { return !v.Live(3) })
	named, all, live := []kmsg.MetadataRequestTopic{{Topic: new("alone")}}, []int32{1, 2, 3}, []int32{1, 2}
	for _, tc := range []struct {
		software string
		topics   []kmsg.MetadataRequestTopic
		want     []int32
	}{
		{"librdkafka", named, all},
		{"confluent-kafka-python", named, all},
		{"rust-rdkafka", named, all},
		{"librdkafka", nil, live},
		{"librdkafka", named[:0], live},
		{"apache-kafka-java", named, live},
		{"kgo", named, live},
	} {
		conn := c.node(1).dial()
		call[*kmsg.ApiVersionsResponse](t, conn,
			&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: tc.software, ClientSoftwareVersion: "1"})
		resp := call[*kmsg.MetadataResponse](t, conn, &kmsg.MetadataRequest{Version: 12, Topics: tc.topics})
		if got := brokerIDs(resp); !slices.Equal(got, tc.want) || resp.ControllerID == 3 {
			t.Errorf("%s, %d topics: brokers %v, want %v; controller %d",
				tc.software, len(tc.topics), got, tc.want, resp.ControllerID)
		}
		if len(tc.topics) == 0 {
			continue
		}
		p := resp.Topics[0].Partitions[0]
		wantError(t, tc.software, p.ErrorCode, kerr.LeaderNotAvailable)
		if p.Leader != -1 || !slices.Equal(p.OfflineReplicas, []int32{3}) {
			t.Errorf("%s: %+v", tc.software, p)
		}
	}
}

func TestLibrdkafkaIsWokenIfItFallsSilentAfterAddOffsets(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTxnTrio(t, nil)
		for _, tc := range []struct {
			name, software string
			ends, closed   bool
		}{
			{"silent", "librdkafka", false, true},
			{"committed", "librdkafka", true, false},
			{"java", "apache-kafka-java", false, false},
		} {
			x := c.producer(txnProtocols[0], tc.name)
			x.write(tc.name, "t1")

			conn := x.coordinator().dialSoftware(tc.software)
			x.insist("AddOffsetsToTxn", func() int16 {
				return call[*kmsg.AddOffsetsToTxnResponse](t, conn, &kmsg.AddOffsetsToTxnRequest{
					TransactionalID: x.id, ProducerID: x.pid, ProducerEpoch: x.epoch, Group: "g"}).ErrorCode
			})
			if tc.ends {
				if resp := call[*kmsg.EndTxnResponse](t, conn, x.endRequest(true)); resp.ErrorCode != 0 {
					t.Fatalf("EndTxn: code %d", resp.ErrorCode)
				}
			}

			if !silent(conn, offsetsPatience/2) {
				t.Errorf("%s: closed before its time", tc.name)
			}
			if closed := !silent(conn, offsetsPatience+sweepEvery); closed != tc.closed {
				t.Errorf("%s: closed is %v", tc.name, closed)
			}
			if !tc.ends {
				x.finish(true)
			}
		}
		c.wantValues([]string{"silent", "committed", "java"}, "t1")
	})
}
