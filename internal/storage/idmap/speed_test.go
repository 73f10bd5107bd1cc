package idmap

import (
	"strconv"
	"testing"

	"sekali/batch"
)

const benchBatch = 5000

func benchIDs(n int) (batches [][]ID) {
	numbers := make([]int, benchBatch)
	for at := 0; at < n; at += len(numbers) {
		for i := range numbers {
			numbers[i] = at + i
		}
		batches = append(batches, idsOf(numbers...))
	}
	return batches
}

// BenchmarkTable looks up and adds 1.5 million new ids: to a table that grows, and to one that forgets as many.
func BenchmarkTable(b *testing.B) {
	const n = 1_500_000
	batches := benchIDs(n)
	for name, limit := range map[string]int{"growing": n, "full": MaxIDsDefault} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				table := new(Table)
				for i, ids := range batches {
					table.Find(ids, func(int, Hit) { b.Fatal("a new id was found") })
					table.Add(ids, int64(i*benchBatch), Stamp{})
					table.Shrink(limit, nil)
				}
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*n), "ns/id")
		})
	}
}

// BenchmarkValidate walks records of 100 bytes with ids as long as a UUID.
func BenchmarkValidate(b *testing.B) {
	var builder batch.Builder
	for i := range benchBatch {
		id := strconv.AppendInt([]byte("00000000-0000-0000"), int64(1e17+i), 10)
		builder.Add(batch.Record{Value: make([]byte, 100), Headers: []batch.Header{{Key: "message-id", Value: id}}})
	}
	v := batch.View(builder.Done(0, -1, -1, -1))
	for b.Loop() {
		ids, _, err := Validate(v, batch.Limits{Deep: true}, "message-id")
		if err != nil {
			b.Fatal(err)
		}
		ids.Release()
	}
	b.ReportMetric(float64(b.Elapsed())/float64(b.N*benchBatch), "ns/id")
}
