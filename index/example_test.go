package index_test

import (
	"fmt"

	"sekali/index"
)

// The segment from the example of package segment has grown, and has given every few KiB an entry. The index says
// where the search for an offset begins. The batch with the offsets 100 and 101 is the first, which needs no entry.
// The example of package coord commits it.
func Example() {
	x := index.NewActive(100, 1024) // base offset, most entries
	x.Add(index.Entry{Rel: 93, Pos: 4186, MaxTime: index.NoTime})
	x.Add(index.Entry{Rel: 185, Pos: 8372, MaxTime: index.NoTime})

	for _, offset := range []int64{101, 200, 300} {
		var pos uint32
		if i := x.Search(offset); i >= 0 {
			pos = x.At(i).Pos
		}
		fmt.Printf("offset %d: read from position %d\n", offset, pos)
	}
	// Output:
	// offset 101: read from position 0
	// offset 200: read from position 4186
	// offset 300: read from position 8372
}
