package main

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/sekalitest"
)

func TestAutoCreatedQueueBeginsNoTopicOfACreatedOne(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			t.Parallel()
			b := sekalitest.Start(t, sekalitest.Nodes(nodes), sekalitest.Topic("t", 1), sekalitest.Topic("free", 1),
				sekalitest.Topic("also", 1))
			x := toolsOf(t, b)
			for _, topic := range []string{"t", "free", "also"} {
				x.feeds("job\n", exitOK, "produce "+topic)
			}
			x.feeds("", exitOK, "queue create payouts --topic t")
			x.prints("consume free --queue mails -n 1", "job")

			x.feeds("", exitFailed, "consume t -e --queue mails", "another topic", "sekali group reset-offsets")

			join := kmsg.ShareGroupHeartbeatRequest{GroupID: "mails", MemberID: "m", SubscribedTopicNames: []string{"t"}}
			resp, err := join.RequestWith(t.Context(), x.client(kgo.SeedBrokers(b.Addrs()...)))
			ok(t, err)
			if resp.ErrorCode != kerr.InvalidRequest.Code {
				t.Errorf("a share consumer got code %d, want INVALID_REQUEST", resp.ErrorCode)
			}

			x.prints("consume also --queue mails -n 1", "job")
			x.feeds("", exitOK, "group reset-offsets mails --topic t --to-earliest --execute")
			x.prints("consume t --queue mails -n 1", "job")
		})
	}
}
