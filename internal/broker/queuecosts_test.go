package broker

import (
	"fmt"
	"slices"
	"testing"

	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
	"sekali/internal/share"
	"sekali/internal/testkit/slow"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// fillKeyed gives a partition of t so many records in batches of 1,000, which have so many keys of their own.
func fillKeyed(t *testing.T, c front.Caller, partition int32, records, keys int) {
	all := make([]front.Record, records)
	for i := range all {
		all[i] = front.Record{Partition: &partition, Key: fmt.Append(nil, partition, "/", i%keys), Value: make([]byte, 20)}
	}
	for some := range slices.Chunk(all, 1000) {
		frontWant(t, "append", frontAppend(t.Context(), c, "t", some), nil)
	}
}

func TestATakeCarriesOnlyItsRecords(t *testing.T) {
	n, _ := startWeb(t)
	n.topic("t", 1, nil)
	c := n.Front().As(front.Owner)
	fillKeyed(t, c, 0, 2000, 2000)

	for next := 0; next < 1100; next += 110 { // the last take spans two batches
		got := must(c.Take(t.Context(), "q", "t", front.TakeOptions{MaxRecords: 110}))
		records := must(got.Page(0, 0)).Records
		if got.Bytes > 110*40 || len(records) != 110 || string(records[109].Key) != fmt.Sprint("0/", next+109) {
			t.Fatalf("%d records from %d on came in %d bytes", len(records), next, got.Bytes)
		}
	}
}

func TestKeysLeaveRoomForOtherGroups(t *testing.T) {
	n, _ := startWeb(t, "sekali.groups.max.bytes=1048576")
	n.topic("t", 4, nil)
	c, ctx := n.Front().As(front.Owner), t.Context()
	for partition := range int32(4) {
		fillKeyed(t, c, partition, 20_000, 1)
	}

	// The takes that find nothing read as far ahead as they may.
	for i := range 8 {
		queue, delivered := fmt.Sprint("q", i), 0
		must(queueadmin.Ensure(ctx, c, queue, "t", map[string]string{share.OrderedSetting: "true"}))
		for range 5 {
			delivered += len(must(c.Take(ctx, queue, "t", front.TakeOptions{MaxRecords: 8})).Receipts)
		}
		if delivered != 4 {
			t.Fatalf("%s has delivered %d records of 4 keys", queue, delivered)
		}
	}

	q := must(queueadmin.Describe(ctx, c, "q7", 0))
	if kept := n.engine.Groups().Kept(); kept > 256<<10 || q.Held > 4*2048 {
		t.Errorf("the groups take %d bytes, and the last queue has read past %d records", kept, q.Held)
	}
}

func TestOneLetterAmongManyIsFoundWithoutReadingThem(t *testing.T) {
	slow.Test(t)
	const letters = 40_000
	n, _ := startWeb(t)
	n.topic("t", 1, nil)
	c, ctx := n.Front().As(front.Owner), t.Context()
	fillKeyed(t, c, 0, letters, letters)
	must(queueadmin.Ensure(ctx, c, "q", "t", nil))

	eventually(t, "all letters", func() bool {
		got := must(c.Take(ctx, "q", "t", front.TakeOptions{MaxRecords: 2000}))
		frontWant(t, "reject", c.Settle(ctx, front.Verdict{Ack: front.Reject, Reason: "no"}, got.Receipts...), nil)
		return must(queueadmin.Describe(ctx, c, "q", 0)).Letters == letters
	})

	all := must(queueadmin.List(ctx, c, "q", queueadmin.Filter{})).Letters
	left := []queueadmin.Letter{all[0], all[letters/3], all[letters-1]}
	must(queueadmin.Dismiss(ctx, c, "q", slices.DeleteFunc(all, func(l queueadmin.Letter) bool {
		return slices.Contains(left, l)
	})))

	// Closed counts the records that a list has read in vain.
	for _, want := range left {
		plan := must(queueadmin.List(ctx, c, "q", queueadmin.Filter{Place: func(l queueadmin.Letter) bool {
			return l.Offset == want.Offset
		}}))
		if len(plan.Letters) != 1 || plan.Letters[0] != want || plan.Closed > letters/8 {
			t.Errorf("listed %+v, want %+v", plan, want)
		}
		if want.Reason != "no" || string(want.Key) != fmt.Sprint("0/", want.Offset) {
			t.Errorf("a letter is %+v", want)
		}
	}
}

func TestACommitWithAReceiptNeedsNoKey(t *testing.T) {
	n, w := startWebQueue(t)
	const writes = `"writes": [{"topic": "out", "records": [{"value": "A"}]}]`
	body := fmt.Sprintf(`{"accept": [%q], %s}`, w.take("a", 1), writes)

	w.want(400, "Idempotency-Key", postWrites, `{"accept": [], `+writes+`}`)
	w.want(200, `"offset":0`, postWrites, body)
	w.want(409, "an earlier one may have", postWrites, body)

	n.wantValues("out", true, "A")
	if n.store.Catalog().ByName["__sekali_writes"] != nil {
		t.Error("the request has left a key")
	}
}
