package segment_test

import (
	"fmt"
	"log"
	"os"

	"sekali/batch"
	"sekali/segment"
)

// The batch that the example of package pidmap has accepted is appended, flushed, and read from the file's mapping.
// The example of package index finds it again.
func Example() {
	b := batch.Builder{BaseTime: 1_700_000_000_000}
	b.Add(batch.Record{Key: []byte("alice"), Value: []byte("-10")})
	b.Add(batch.Record{Key: []byte("bob"), Value: []byte("+10")})
	v := b.Done(batch.AttrTransactional, 7, 0, 0)

	dir, err := os.MkdirTemp("", "payments-0")
	must(err)
	defer func() { must(os.RemoveAll(dir)) }()

	s, err := segment.Create(dir, segment.ID{Base: 100}, segment.Options{Size: 1 << 20})
	must(err)
	defer s.Retire(false) // closes the files, and keeps them

	v.Stamp(s.NextOffset(), 0)
	pos, err := s.Append(v)
	must(err)
	must(s.Sync()) // before it acknowledges a batch in a new file, a log also flushes the directory

	// A reader's pin keeps the mapping in place.
	if s.TryPin() {
		defer s.Unpin()

		stored, err := s.Bytes(pos, s.Size())
		must(err)
		v = batch.View(stored)
		fmt.Printf("offsets %d to %d at position %d\n", v.BaseOffset(), v.LastOffset(), pos)
	}
	// Output: offsets 100 to 101 at position 0
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
