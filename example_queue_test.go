package sekali_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sekali"
)

func ExampleDB_Work() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	db, remove := temporary(ctx, "orders", "paid")
	defer remove()
	check(db.EnsureQueue(ctx, "payouts", "orders", nil))
	_, err := db.Append(ctx, "orders", sekali.Record{Value: []byte("1700 cents")})
	check(err)

	pay := func(ctx context.Context, job *sekali.Job) error {
		switch {
		case len(job.Value) == 0:
			return sekali.Reject(errors.New("the order has no amount"))
		case job.Count == 1:
			return sekali.RetryAfter(10*time.Millisecond, errors.New("the bank is busy"))
		}
		job.Append("paid", sekali.Record{Value: fmt.Appendf(nil, "%s at attempt %d", job.Value, job.Count)})
		return nil
	}
	ended := make(chan error)
	go func() { ended <- db.Work(ctx, "payouts", "orders", sekali.WorkOptions{}, pay) }()

	page, err := db.Read(ctx, sekali.Position{Topic: "paid"}, sekali.ReadOptions{Wait: time.Minute})
	check(err)
	fmt.Printf("%s\n", page.Records[0].Value)
	stop()
	fmt.Println(<-ended)
	// Output:
	// 1700 cents at attempt 2
	// context canceled
}

func ExampleDB_Take() {
	ctx := context.Background()
	db, remove := temporary(ctx, "orders", "invoices")
	defer remove()
	_, err := db.Append(ctx, "orders", sekali.Record{Value: []byte("1700 cents")})
	check(err)
	w, err := db.Writer(ctx, "billing-1")
	check(err)

	jobs, err := db.Take(ctx, "billing", "orders", sekali.TakeOptions{Wait: time.Minute})
	check(err)
	for range 2 { // of two transactions for one record, one commits
		err := w.Transact(ctx, func(tx *sekali.Tx) error {
			tx.Add("invoices", sekali.Record{Value: jobs[0].Value})
			return tx.Accept(ctx, jobs[0].Receipt)
		})
		fmt.Println("committed:", err == nil, "lock lost:", errors.Is(err, sekali.ErrLockLost))
	}
	// Output:
	// committed: true lock lost: false
	// committed: false lock lost: true
}
