package engine

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/coord"
	"sekali/internal/group"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/pidmap"
)

// lateProducer runs the transactions of one id on a single node.
type lateProducer struct {
	*world
	pair coord.InitOut
	tv   int8
}

func (p *lateProducer) register(tp coord.TP) {
	p.t.Helper()
	in := coord.Part{TxnID: "x", PID: p.pair.PID, Epoch: p.pair.Epoch, TV: p.tv, TPs: []coord.TP{tp}}
	if code := p.e.Add(in); code != nil {
		p.t.Fatal(code)
	}
}

func (p *lateProducer) finish(commit bool) {
	p.t.Helper()
	response := make(chan inited, 1)
	p.e.Txns().End(coord.EndIn{TxnID: "x", PID: p.pair.PID, Epoch: p.pair.Epoch, TV: p.tv, Commit: commit},
		func(out coord.InitOut, code *kerr.Error) { response <- inited{out, code} })

	got := soon(p.t, "a response to EndTxn", response)
	if got.code != nil {
		p.t.Fatal(got.code)
	}
	if p.tv == 2 {
		p.pair = got.out
	}
}

func (p *lateProducer) offset(at int64) group.CommitIn {
	return group.CommitIn{Member: group.Member{Group: "billing", Generation: -1}, Version: 4, RetainMs: -1,
		PID: p.pair.PID, Epoch: p.pair.Epoch, TPs: []group.TP{ordersTP}, Offsets: []group.Offset{{Offset: at}}}
}

func TestLateOffsetOnOneNode(t *testing.T) {
	for _, tv := range []int8{0, 2} {
		w := start(t, vfs.NewMem(), nil)
		w.ensure()
		w.topic("orders", 1)
		p := lateProducer{w, w.init("x"), tv}
		journal, _ := w.e.OffsetsTP("billing")

		late := p.offset(44)
		if _, late.Guard = w.e.commitOnce(late); late.Guard == 0 {
			t.Fatal("the first offset needs no verification")
		}

		for _, in := range []string{"its own", "the next"} {
			p.register(journal)
			if code := w.e.CommitTxn(p.offset(55), "x", tv == 2)[0]; code != nil {
				t.Fatal(code)
			}
			if codes, _ := w.e.commitOnce(late); codes[0] == nil {
				t.Errorf("version %d: the late offset replaces a later one of %s transaction", tv, in)
			}
			p.finish(true)
		}
	}
}

// onUnverified runs what it is sent when a log has given out a guard, before the coordinator is asked.
type onUnverified struct {
	plog.Events
	next chan func()
}

func (onUnverified) Synced(time.Duration, int64) {}
func (onUnverified) Rolled(int64)                {}

func (o onUnverified) Reject(v pidmap.Verdict) {
	if v == pidmap.TxnUnverified && len(o.next) > 0 {
		(<-o.next)()
	}
}

func TestLateBatchOnOneNode(t *testing.T) {
	for _, tv := range []int8{0, 2} {
		for _, before := range []int32{0, 1} {
			t.Run(fmt.Sprintf("version %d, behind %d batches", tv, before), func(t *testing.T) {
				hook := onUnverified{next: make(chan func(), 1)}
				w := start(t, vfs.NewMem(), nil, func(c *store.Config) {
					c.Events = func(store.TP) plog.Events { return hook }
				})
				w.ensure()
				tp := w.topic("orders", 1)[0]
				p := lateProducer{w, w.init("x"), tv}
				write := func(seq int32) *Batch { return w.append("x", p.pair, seq, tv == 2, func(*kerr.Error) {}, tp)[0] }

				p.register(tp)
				hook.next <- func() {
					p.finish(false)
					p.register(tp)
					for seq := range before {
						write(seq)
					}
				}

				if late := write(before); late.Code == nil {
					t.Errorf("the batch of the aborted transaction gets offset %d (%v)", late.Out.Base, late.Err)
				}
				if got, want := w.log(tp).Offsets().End, 1+int64(before); got != want {
					t.Errorf("the log ends at %d, want %d", got, want)
				}
			})
		}
	}
}

// A batch may wait before its log has seen it: for a search of its ids on disk, or for an earlier batch of its request.
func TestBatchThatWaitsBeforeItsFirstCheck(t *testing.T) {
	for _, tv := range []int8{0, 2} {
		for _, before := range []int32{0, 1} {
			t.Run(fmt.Sprintf("version %d, behind %d batches", tv, before), func(t *testing.T) {
				hook := onUnverified{next: make(chan func(), 1)}
				w := start(t, vfs.NewMem(), nil, func(c *store.Config) {
					c.Events = func(store.TP) plog.Events { return hook }
				})
				w.ensure()
				tps := w.topic("orders", 2)
				slow, waiting := tps[0], tps[1]
				p := lateProducer{w, w.init("x"), tv}
				ignore := func(*kerr.Error) {}

				p.register(slow)
				p.register(waiting)
				hook.next <- func() {
					p.finish(false)
					p.register(slow)
					p.register(waiting)
					for seq := range before {
						w.append("x", p.pair, seq, tv == 2, ignore, waiting)
					}
				}

				late := w.append("x", p.pair, before, tv == 2, ignore, slow, waiting)[1]
				if late.Code == nil && late.Err == nil {
					t.Errorf("the batch of the aborted transaction gets offset %d", late.Out.Base)
				}
				if got, want := w.log(waiting).Offsets().End, 1+int64(before); got != want {
					t.Errorf("the log ends at %d, want %d", got, want)
				}
			})
		}
	}
}
