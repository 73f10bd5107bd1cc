package batch_test

import (
	"fmt"
	"log"

	"sekali/batch"
)

// Producer 7 builds a transaction's batch, and the broker checks it and gives it its offsets. The examples of pidmap,
// segment, index and coord follow this batch.
func Example() {
	b := batch.Builder{BaseTime: 1_700_000_000_000}
	b.Add(batch.Record{Key: []byte("alice"), Value: []byte("-10")})
	b.Add(batch.Record{Key: []byte("bob"), Value: []byte("+10")})
	v := b.Done(batch.AttrTransactional, 7, 0, 0) // producer id, epoch, first sequence number

	if _, err := v.Validate(batch.Limits{Deep: true}); err != nil {
		log.Fatal(err)
	}
	v.Stamp(100, 0) // base offset, leader epoch

	pid, epoch := v.Producer()
	first, last := v.Sequence()
	fmt.Printf("producer %d, epoch %d, sequence %d to %d\n", pid, epoch, first, last)

	err := v.Records(func(r batch.Record) error {
		fmt.Printf("offset %d: %s %s\n", v.BaseOffset()+int64(r.OffsetDelta), r.Key, r.Value)
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// producer 7, epoch 0, sequence 0 to 1
	// offset 100: alice -10
	// offset 101: bob +10
}
