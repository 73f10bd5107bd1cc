package sekali_test

import (
	"context"
	"errors"
	"fmt"

	"sekali"
)

// The worker runs until its context ends. Each order gets one invoice, however often the function is called for it.
func ExampleDB_Process() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	db, remove := temporary(ctx, "orders", "invoices")
	defer remove()
	_, err := db.Append(ctx, "orders", sekali.Record{Value: []byte("tea")}, sekali.Record{Value: []byte("rice")})
	check(err)

	ended := make(chan error)
	go func() {
		ended <- db.Process(ctx, "billing", "orders", sekali.ProcessOptions{},
			func(ctx context.Context, tx *sekali.Tx, orders []sekali.Stored) error {
				for _, order := range orders {
					tx.Add("invoices", sekali.Record{Value: fmt.Appendf(nil, "invoice for %s", order.Value)})
				}
				return nil
			})
	}()

	seen := 0
	for invoice, err := range db.Follow(ctx, sekali.Position{Topic: "invoices"}) {
		check(err)
		fmt.Printf("%s\n", invoice.Value)
		if seen++; seen == 2 {
			break
		}
	}
	stop()
	fmt.Println("stopped:", errors.Is(<-ended, context.Canceled))
	// Output:
	// invoice for tea
	// invoice for rice
	// stopped: true
}

// The records that a reader has finished are deleted, and the others keep their offsets.
func ExampleDB_Trim() {
	ctx := context.Background()
	db, remove := temporary(ctx, "outbox")
	defer remove()
	_, err := db.Append(ctx, "outbox", sekali.Record{Value: []byte("tea")}, sekali.Record{Value: []byte("rice")})
	check(err)
	sent, err := db.Read(ctx, sekali.Position{Topic: "outbox", Offset: -1}, sekali.ReadOptions{})
	check(err)
	_, err = db.Append(ctx, "outbox", sekali.Record{Value: []byte("salt")})
	check(err)

	check(db.Trim(ctx, sent.Next))

	for r, err := range db.ReadTopic(ctx, "outbox") {
		check(err)
		fmt.Printf("%d: %s\n", r.At.Offset, r.Value)
	}
	// Output: 2: salt
}
