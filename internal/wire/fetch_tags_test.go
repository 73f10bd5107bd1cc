package wire

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestFetchTagsAgreeWithKmsg(t *testing.T) {
	long := strings.Repeat("h", 200)
	a := &FetchAnswer{Nodes: []Endpoint{{ID: 2, Host: "b", Port: 9092}, {ID: 3, Host: long, Port: 1, Rack: new("r")}}}
	k := kmsg.NewPtrFetchResponse()
	k.Brokers = []kmsg.FetchResponseBroker{
		{NodeID: 2, Host: "b", Port: 9092}, {NodeID: 3, Host: long, Port: 1, Rack: new("r")}}
	k.Topics = []kmsg.FetchResponseTopic{{Topic: "t"}}
	for i := range int32(4) {
		p, q := FetchPart{Topic: "t", Partition: i}, kmsg.NewFetchResponseTopicPartition()
		q.Partition, q.LastStableOffset, q.LogStartOffset, q.RecordBatches = i, 0, 0, []byte{}
		if i&1 != 0 {
			p.Diverging = &EpochEnd{Epoch: 4, End: 1 << 40}
			q.DivergingEpoch.Epoch, q.DivergingEpoch.EndOffset = 4, 1<<40
		}
		if i&2 != 0 {
			p.Leader = &Leader{ID: i, Epoch: 7}
			q.CurrentLeader.LeaderID, q.CurrentLeader.LeaderEpoch = i, 7
		}
		a.Parts, k.Topics[0].Partitions = append(a.Parts, p), append(k.Topics[0].Partitions, q)
	}
	for k.Version = fetchNodesVersion; k.Version <= 18; k.Version++ {
		compareFetch(t, a, k)
	}
	k.Brokers = nil
	for k.Version = 4; k.Version < fetchNodesVersion; k.Version++ {
		compareFetch(t, a, k)
	}
}

func compareFetch(t *testing.T, a *FetchAnswer, k *kmsg.FetchResponse) {
	t.Helper()
	h := Header{Key: KeyFetch, Version: k.Version, Corr: 9}
	f := EncodeFetch(h, a, nil)
	defer f.Release()
	want := k.AppendTo(appendHeader(nil, h))
	binary.BigEndian.PutUint32(want, uint32(len(want)-4))
	if got := bytes.Join(f.bufs, nil); !bytes.Equal(got, want) {
		t.Errorf("version %d:\n got % x\nwant % x", k.Version, got, want)
	}
}
