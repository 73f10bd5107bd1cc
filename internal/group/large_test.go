package group

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// cheap wants a request refused with a code, at the cost of little memory.
func cheap(t *testing.T, what string, want *kerr.Error, request func() *kerr.Error) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	code := request()
	runtime.ReadMemStats(&after)
	if n := after.TotalAlloc - before.TotalAlloc; code != want || n > 3<<20 {
		t.Errorf("%s: %v after %d bytes, want %v", what, code, n, want)
	}
}

// TestTooLargeIsNotBuilt: what a small request would blow up to more than the journal takes is refused beforehand.
func TestTooLargeIsNotBuilt(t *testing.T) {
	w := newWorld(t, testConfig())
	w.topics.set("orders", 1, 300)
	id := strings.Repeat("g", 32000)
	in := plain(id, 0, 1)
	for p := int32(1); p < 300; p++ {
		in.TPs, in.Offsets = append(in.TPs, TP{Topic: "orders", Partition: p}), append(in.Offsets, Offset{})
	}
	w.commit(in)
	member := joins("", "later")
	member.Group = id + "c"
	for i := range 120 {
		member.Member.Member = fmt.Sprint(i)
		w.pulse(member)
	}
	w.j.most = 100_000
	for _, in.PID = range []int64{-1, 7} {
		cheap(t, "commit", kerr.MessageTooLarge, func() *kerr.Error { return w.commit(in).codes[299] })
	}
	cheap(t, "delete", kerr.MessageTooLarge, func() (code *kerr.Error) {
		w.m.OffsetDelete(id, in.TPs, func(codes []*kerr.Error, _ *kerr.Error) { code = codes[299] })
		return code
	})
	w.topics.set("later", 2, 120)
	cheap(t, "heartbeat", kerr.MessageTooLarge, func() *kerr.Error { return w.pulse(member).code })
	join := static("i", "")
	join.Protocols[0].Metadata = make([]byte, 7<<20)
	j := w.join(join)
	cheap(t, "sync", kerr.UnknownServerError, func() *kerr.Error { return w.sync(j, nil).code })
}
