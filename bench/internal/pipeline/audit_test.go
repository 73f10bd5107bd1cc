package pipeline

import (
	"cmp"
	"fmt"
	"testing"
	"time"
)

func TestTheAuditFindsEachFault(t *testing.T) {
	for name, c := range map[string]struct {
		ledger []uint32
		want   string
	}{
		"whole":         {[]uint32{0, 1, 2}, "<nil>"},
		"lost":          {[]uint32{0, 2}, "account 7 has payment 2, but lacks payment 1 before it"},
		"the last lost": {[]uint32{0, 1}, "account 7 has 2 payments, but 3 were sent"},
		"doubled":       {[]uint32{0, 1, 2, 1}, "account 7 has payment 1 twice"},
		"reordered":     {[]uint32{1, 0, 2}, "account 7 has payment 1, but lacks payment 0 before it"},
		"never sent":    {[]uint32{0, 1, 2, 3}, "account 7 has 4 payments, but 3 were sent"},
	} {
		var a audit
		var err error
		for _, number := range c.ledger {
			err = cmp.Or(err, a.book(payment{account: 7, number: number}.value(), 0))
		}

		if got := fmt.Sprint(cmp.Or(err, a.balance(&counts{7: 3}))); got != c.want {
			t.Errorf("%s: %s; want %s", name, got, c.want)
		}
	}
}

func FuzzTheAuditFindsDamage(f *testing.F) {
	f.Add(uint8(100), uint8(1))
	f.Fuzz(func(t *testing.T, at, flip uint8) {
		value := payment{}.value()
		value[at] ^= flip

		if err := new(audit).book(value, 0); (err == nil) != (flip == 0) {
			t.Errorf("with %#x flipped in byte %d: %v", flip, at, err)
		}
	})
}

func TestWaitsCountFromTheDueTime(t *testing.T) {
	var a audit
	for n := range uint32(200) {
		if err := a.book(payment{account: n, due: time.Duration(n) * time.Second}.value(), 200*time.Second); err != nil {
			t.Fatal(err)
		}
	}

	w := a.takeWaits()
	if got := [3]float64{w.ms(50), w.ms(99), w.ms(100)}; got != [3]float64{101_000, 199_000, 200_000} {
		t.Errorf("p50, p99 and the longest are %v", got)
	}
	if again := a.takeWaits(); len(again) > 0 {
		t.Errorf("%d waits are counted again", len(again))
	}
}
