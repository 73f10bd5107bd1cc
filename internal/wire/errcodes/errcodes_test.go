package errcodes

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func txnCommit() *kmsg.TxnOffsetCommitRequest {
	partitions := []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: 0}, {Partition: 1}}
	return &kmsg.TxnOffsetCommitRequest{TransactionalID: "x", Group: "g", Topics: []kmsg.TxnOffsetCommitRequestTopic{
		{Topic: "a", Partitions: partitions}, {TopicID: [16]byte{1}, Partitions: partitions},
	}}
}

func TestAnErrorHasTheNamesAroundIt(t *testing.T) {
	for _, c := range []struct {
		req  kmsg.Request
		want []Error
	}{
		{txnCommit(), []Error{
			{Code: 7, Topic: "a", Group: "g", TxnID: "x"}, {Code: 7, TopicID: [16]byte{1}, Group: "g", TxnID: "x"},
		}},
		{&kmsg.InitProducerIDRequest{TransactionalID: new("x")}, []Error{{Code: 7, TxnID: "x"}}},
		{&kmsg.InitProducerIDRequest{}, []Error{{Code: 7}}},
		{&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}, []Error{{Code: 7, Group: "g"}}},
		{&kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKeys: []string{"x"}},
			[]Error{{Code: 7}, {Code: 7, TxnID: "x"}}},
		{&kmsg.ShareGroupHeartbeatRequest{GroupID: "q"}, []Error{{Code: 7, Group: "q"}}},
	} {
		if got := Find(c.req, Reject(c.req, 7)); !slices.Equal(got, c.want) {
			t.Errorf("%T: got %+v, want %+v", c.req, got, c.want)
		}
	}
}

func TestEveryKindOfResponseIsRead(t *testing.T) {
	for key := range int16(kmsg.MaxKey + 1) {
		if req := kmsg.RequestForKey(key); req != nil {
			if got := Find(req, req.ResponseKind()); got != nil {
				t.Errorf("%T has no error, but %+v is found", req, got)
			}
			Find(req, Reject(req, 7)) // it must not panic
		}
	}
}

func TestTheErrorsOfAResponseAreBounded(t *testing.T) {
	req := &kmsg.MetadataRequest{}
	for i := range 100 {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{TopicID: [16]byte{byte(i)}})
	}
	if got := Find(req, Reject(req, 3)); len(got) != errorsMax {
		t.Errorf("%d errors, want %d", len(got), errorsMax)
	}
}

func TestASuccessAllocatesNothing(t *testing.T) {
	req := txnCommit()
	resp := Reject(req, 0)
	if allocs := testing.AllocsPerRun(100, func() { Find(req, resp) }); allocs != 0 {
		t.Errorf("%v allocations", allocs)
	}
}

func BenchmarkFindInASuccess(b *testing.B) {
	req := txnCommit()
	resp := Reject(req, 0)
	for b.Loop() {
		Find(req, resp)
	}
}
