package pidmap_test

import (
	"fmt"

	"sekali/pidmap"
)

// The partition judges the header of the batch from the example of package batch. It accepts the batch once, and
// recognises its retry. The example of package segment stores it.
func Example() {
	producers := pidmap.New(pidmap.Options{})
	header := pidmap.Batch{PID: 7, Epoch: 0, FirstSeq: 0, LastSeq: 1, Txn: true}

	// A transaction's first batch needs the coordinator's word, and then comes again with the guard.
	d := producers.Check(&header)
	fmt.Println("ask the coordinator:", d.Verdict == pidmap.TxnUnverified)
	header.Guard = d.Guard
	fmt.Println("accepted:", producers.Check(&header).Verdict == pidmap.Accept)

	// The map learns of a batch only when its bytes are in the log.
	producers.Commit(&header, pidmap.At{Base: 100, Last: 101})

	if d := producers.Check(&header); d.Verdict == pidmap.Duplicate {
		fmt.Println("a retry gets offset", d.Stamp.Base())
	}
	// Output:
	// ask the coordinator: true
	// accepted: true
	// a retry gets offset 100
}
