package coord

import (
	"fmt"
	"testing"
	"time"
)

// TestBudget: new ids and huge transactions are refused, ids that exist go on, and expiry gives all room back.
func TestBudget(t *testing.T) {
	full := 0
	r := newRig(t, func(c *Config) { c.StateBytesMax, c.IDExpireMs, c.Events.Full = 100_000, 5000, func() { full++ } })
	id := func(i int) string { return fmt.Sprintf("%30000d", i) }
	for i := range 3 {
		r.fresh(id(i))
	}
	r.init(InitIn{TxnID: id(3), PID: -1, Epoch: -1}).want(t, codeFull)
	r.c.cfg.StateBytesMax = 50_000
	at := r.fresh(id(0))
	var tps []TP
	for p := range int32(1000) {
		tps = append(tps, tp("a", p))
	}
	_, done := r.add(id(0), at, 2, tps...)
	done.want(t, codeFull)
	_, done = r.add(id(0), at, 2, tps[:100]...)
	done.want(t, nil)
	r.end(id(0), at, 2, true).want(t, nil)
	if got := loaded(t, r.c.cfg, nil, r.j, r).kept.ids.Load(); got != r.c.Kept() {
		t.Errorf("%d bytes after a start, %d before", got, r.c.Kept())
	}
	r.tick(time.Minute)
	if r.c.Kept() != 0 || full != 2 {
		t.Errorf("%d bytes of no ids, %d refusals", r.c.Kept(), full)
	}
	r.fresh(id(3))
}
