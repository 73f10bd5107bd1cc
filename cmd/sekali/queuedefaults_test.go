package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/share"
	"sekali/sekalitest"
)

func TestStockShareConsumerGetsAllCommittedJobs(t *testing.T) {
	t.Parallel()
	x, ctx := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("t", 1))), t.Context()

	producer := x.client(kgo.TransactionalID("jobs"))
	for _, value := range []string{"first", "aborted", "last"} {
		ok(t, producer.BeginTransaction())
		ok(t, producer.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
		ok(t, producer.EndTransaction(ctx, value != "aborted"))
	}

	consumer := x.client(kgo.ShareGroup("q"), kgo.ConsumeTopics("t"), kgo.FetchMaxWait(10*time.Millisecond))
	got := ""
	for !strings.HasSuffix(got, "last ") {
		fetched := consumer.PollFetches(ctx)
		ok(t, fetched.Err())
		fetched.EachRecord(func(r *kgo.Record) { got += string(r.Value) + " " })
	}
	if got != "first last " {
		t.Errorf("the consumer got %q, want the two committed records", got)
	}
}

func TestWorkerCreatesNoQueueBesideACreatedOne(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			t.Parallel()
			b := sekalitest.Start(t, sekalitest.Nodes(nodes), sekalitest.Topic("t", 1), sekalitest.Topic("free", 1))
			x := toolsOf(t, b)
			x.feeds("paid\n", exitOK, "produce t")
			x.feeds("mail\n", exitOK, "produce free")
			x.feeds("", exitOK, "queue create payouts --topic t")
			x.prints("consume t --queue payouts -n 1", "paid")

			wantNoQueue(x, b, "payout")

			x.feeds("", exitOK, "group alter payouts --unset "+share.TopicSetting)
			wantNoQueue(x, b, "payout")

			x.feeds("", exitOK, "group alter payouts --set "+share.TopicSetting+"=t")
			x.feeds("", exitOK, "queue delete payouts")
			wantNoQueue(x, b, "payouts")
			x.prints("queue list --json", "[]")

			x.prints("consume free --queue mails -n 1", "mail")
			x.feeds("", exitOK, "group alter mails --set "+share.ParkSetting+"=false") // which makes it no created queue
			x.prints("consume free --queue copies -n 1", "mail")

			x.feeds("", exitOK, "queue create audit --topic t")
			x.prints("consume t --queue audit -n 1", "paid")
		})
	}
}

// wantNoQueue fails unless every kind of worker that names the queue for topic t is rejected.
func wantNoQueue(x *tools, b *sekalitest.Broker, queue string) {
	t := x.t
	t.Helper()

	x.feeds("", exitFailed, "consume t -e --queue "+queue, "there is no queue", "sekali queue create gets all")
	webShows(t, b, `"status":404.*there is no queue`, "POST /v1/queues/"+queue+"/take", `{"topic": "t"}`)

	if jobs, err := x.connect().Take(t.Context(), queue, "t", sekali.TakeOptions{}); !errors.Is(err, sekali.ErrNotFound) {
		t.Errorf("a Go worker of %s got %d jobs and %v, want ErrNotFound", queue, len(jobs), err)
	}

	join := kmsg.ShareGroupHeartbeatRequest{GroupID: queue, MemberID: "m", SubscribedTopicNames: []string{"free", "t"}}
	resp, err := join.RequestWith(t.Context(), x.client(kgo.SeedBrokers(b.Addrs()...)))
	ok(t, err)
	if resp.ErrorCode != kerr.GroupIDNotFound.Code {
		t.Errorf("a share consumer of %s got code %d, want GROUP_ID_NOT_FOUND", queue, resp.ErrorCode)
	}
}

func TestOrderedQueueKeepsItsTopicFromGrowing(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			t.Parallel()
			x := toolsOf(t, sekalitest.Start(t, sekalitest.Nodes(nodes), sekalitest.Topic("t", 1), sekalitest.Topic("u", 1)))
			x.feeds("", exitOK, "queue create q --topic t --ordered")

			x.feeds("", exitFailed, "topic alter t --partitions 4 --yes", "INVALID_PARTITIONS", `ordered queue "q"`)
			x.feeds("", exitOK, "topic alter u --partitions 4")

			x.feeds("", exitOK, "group alter q --set "+share.OrderedSetting+"=false")
			x.feeds("", exitOK, "topic alter t --partitions 2")

			x.feeds("", exitOK, "group alter q --set "+share.OrderedSetting+"=true")
			x.feeds("", exitOK, "queue delete q")
			x.feeds("", exitOK, "topic alter t --partitions 3")
		})
	}
}
