package reset

import (
	"reflect"
	"testing"

	"sekali/internal/share"
)

// Each request is applied twice, as after a lost response.
func TestRequestsCarryManyWaitingRecords(t *testing.T) {
	var want share.Progress
	for at := int64(0); at < 200_000; at += 4 {
		want.Done = append(want.Done, share.Span{First: at + 1, Last: at + 3})
		want.Waiting = append(want.Waiting, share.Waiting{Span: share.Span{First: at, Last: at}, Due: 1e12 + at},
			share.Waiting{Span: share.Span{First: at + 2, Last: at + 2, Count: 3}, Due: share.Lettered, Base: 1})
	}
	var p *share.Partition
	for _, req := range Requests(share.Queue{Partitions: []share.Progress{want}}) {
		for range 2 {
			piece := ProgressOf("", &req.Topics[0].Partitions[0])
			if !piece.Valid() || len(req.AppendTo(nil)) > bytesMax || piece.Continues && !p.Continue(piece) {
				t.Fatalf("a request of %d bytes is rejected", len(req.AppendTo(nil)))
			}
			if !piece.Continues {
				p = share.NewPartition(piece, 1)
			}
			p.Settle(0, &share.Settings{Delays: true})
		}
	}
	if got := p.Whole(); !reflect.DeepEqual(got.Done, want.Done) || !reflect.DeepEqual(got.Waiting, want.Waiting) {
		t.Errorf("%d spans are done and %d wait", len(got.Done), len(got.Waiting))
	}
}

func TestAnOverlongRedriveIsNotDecoded(t *testing.T) {
	for n, want := range map[int64]int{share.RedriveMax: share.RedriveMax, 100_000: 0} {
		var r Redrive
		for i := range n {
			r.Spans = append(r.Spans, share.Span{First: i << 44, Last: i<<44 + 1<<43, Count: share.CountMax})
		}
		if got, ok := RedriveOf(r.Request()); len(got.Spans) != want || ok != (want > 0) {
			t.Errorf("%d of %d spans, %v", len(got.Spans), n, ok)
		}
	}
}
