package group

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

func longName(i int) string { return fmt.Sprintf("%30000d", i) }

// hoards are the ways to have 30 KB more kept.
var hoards = map[string]func(w *world, i int) *kerr.Error{
	"offsets": func(w *world, i int) *kerr.Error { return w.commit(plain(longName(i), 0, 1)).codes[0] },
	"staged": func(w *world, i int) *kerr.Error {
		w.mustCommit(plain(longName(0), 0, 1))
		return w.stage(staged(longName(0), int64(i), 0, 1)).codes[0]
	},
	"pending": func(w *world, i int) *kerr.Error {
		in := asks("")
		in.ClientID = longName(i)
		return w.join(in).code
	},
	"metadata": func(w *world, i int) *kerr.Error {
		in := static("i", "")
		in.Group, in.Protocols[0].Metadata = fmt.Sprint(i), make([]byte, 30000)
		return w.join(in).code
	},
	"assignments": func(w *world, i int) *kerr.Error {
		in := static("i", "")
		in.Protocols[0] = Protocol{Name: "range", Metadata: []byte{byte(i)}}
		if i > 0 {
			in.Member.Member = w.group("g").classic.leader
		}
		j := w.join(in)
		return w.sync(j, map[string]string{w.group("g").classic.leader: string(make([]byte, 30000*i))}).code
	},
	"consumers": func(w *world, i int) *kerr.Error { return w.pulse(joins(longName(i), "orders")).code },
}

// TestBudgetBounds: each way ends at the limit, and when all has expired not a byte is counted.
func TestBudgetBounds(t *testing.T) {
	for name, hoard := range hoards {
		t.Run(name, func(t *testing.T) {
			cfg, full := testConfig(), 0
			cfg.StateBytesMax, cfg.RetainMs, cfg.Events.Full = 300_000, 1000, func() { full++ }
			w := newWorld(t, cfg)
			w.topics.set("orders", 1, 4)
			n := 0
			for n < 15 && hoard(w, n) != codeFull {
				n++
			}
			if n < 2 || n == 15 || full != 1 {
				t.Fatalf("%d taken, %d refused, %d bytes", n, full, w.m.Kept())
			}
			for pid := range int64(n) {
				w.end(pid, pid%2 == 0)
			}
			w.advance(time.Hour)
			w.crowdedPass(time.Hour)
			if w.m.Kept() != 0 {
				t.Fatalf("%d bytes of %d groups", w.m.Kept(), len(w.shard().groups))
			}
		})
	}
}

// TestBudgetSparesWhatExists, also after a start with far more than the limit.
func TestBudgetSparesWhatExists(t *testing.T) {
	w := offsetsWorld(t)
	a := w.one()
	consumer := joins("m", "orders")
	consumer.Group = "c"
	w.pulse(consumer)
	w.mustCommit(plain("o", 0, 1))
	before := w.m.Kept()
	w.cfg.StateBytesMax = 1
	w.restart()
	if w.m.Kept() != before {
		t.Errorf("%d bytes after a start, %d before", w.m.Kept(), before)
	}
	m := w.group("g").classic.members[0]
	again := asks(m.id)
	again.Protocols = m.protocols
	if code := w.beat(a); code != nil || w.pulse(consumer).code != nil {
		t.Errorf("a heartbeat was refused: %v", code)
	}
	w.wantSync(w.sync(w.join(again), nil), 1, nil, "")
	w.mustStage(staged("o", 9, 0, 2))
	w.end(9, true)
	in := plain("o", 0, 3)
	in.TPs, in.Offsets = append(in.TPs, TP{Topic: "orders", Partition: 1}), append(in.Offsets, Offset{})
	if codes := w.commit(in).codes; codes[0] != nil || codes[1] != codeFull || w.offset("o", 0, true) != 3 {
		t.Errorf("a known offset and a new one: %v", codes)
	}
	if code := w.delete("o"); code != nil {
		t.Error(code)
	}
}
