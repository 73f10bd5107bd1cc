package front

import (
	"math/rand/v2"
	"testing"
)

func TestAReceiptFitsASetIfOneRequestHoldsAll(t *testing.T) {
	for seed := range uint64(4) {
		random := rand.New(rand.NewPCG(seed, 0))
		set, rejected := NewReceiptSet(testQueue), 0
		var added []Receipt

		for range 2500 {
			r := Receipt{testQueue, random.Int64N(3000), 1}
			if random.IntN(10) == 0 {
				r.Count = 2
			}

			if !set.Fits(r) {
				rejected++
				continue
			}
			set.Add(r)
			added = append(added, r)

			if all, err := gather(added); err != nil || len(all) != 1 || len(all[0].spans) != set.spans {
				t.Fatalf("seed %d: the set counts %d spans, and needs %d requests: %v", seed, set.spans, len(all), err)
			}
		}

		if len(added) <= spansMax || rejected == 0 {
			t.Errorf("seed %d: %d receipts fit, and %d do not", seed, len(added), rejected)
		}
	}
}

func TestAFullReceiptSetTakesOnlyNeighbors(t *testing.T) {
	set := NewReceiptSet(testQueue)
	for n := range int64(spansMax) {
		set.Add(Receipt{testQueue, 10 * n, 1})
	}

	reset := testQueue
	reset.Incarnation++

	for r, want := range map[Receipt]bool{
		{testQueue, 9, 1}:  true,
		{testQueue, 11, 1}: true,
		{testQueue, 12, 1}: false,
		{testQueue, 11, 2}: false,
		{testQueue, 10, 1}: false,
		{testQueue, 10, 2}: false,
		{reset, 11, 1}:     false,
	} {
		if set.Fits(r) != want {
			t.Errorf("Fits(%+v) is not %v", r, want)
		}
	}
}
