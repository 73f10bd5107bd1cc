package sekali_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
)

// temporary opens a new directory that has these topics, each with one partition and a window of an hour for ids.
func temporary(ctx context.Context, topics ...string) (db *sekali.DB, remove func()) {
	dir, err := os.MkdirTemp("", "example")
	check(err)
	db, err = sekali.Open(ctx, dir, sekali.Options{Settings: map[string]string{
		"transaction.two.phase.commit.enable":  "true",
		"transaction.state.log.num.partitions": "1", "offsets.topic.num.partitions": "1",
	}})
	check(err)
	for _, topic := range topics {
		check(db.EnsureTopic(ctx, topic, 1, map[string]string{"sekali.dedup.window.ms": "3600000"}))
	}
	return db, func() { check(errors.Join(db.Close(), os.RemoveAll(dir))) }
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func Example() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "example")
	check(err)
	defer func() { check(os.RemoveAll(dir)) }()

	db, err := sekali.Open(ctx, dir, sekali.Options{})
	check(err)
	defer func() { check(db.Close()) }()
	check(db.EnsureTopic(ctx, "payments", 1, map[string]string{"sekali.dedup.window.ms": "3600000"}))

	payment := sekali.Record{ID: "payment-17", Value: []byte("1700 cents")}
	for range 2 {
		results, err := db.Append(ctx, "payments", payment)
		check(err)
		fmt.Println("offset", results[0].Offset, "duplicate", results[0].Duplicate)
	}

	page, err := db.Read(ctx, sekali.Position{Topic: "payments"}, sekali.ReadOptions{})
	check(err)
	for _, r := range page.Records {
		fmt.Printf("%s: %s\n", r.ID, r.Value)
	}
	// Output:
	// offset 0 duplicate false
	// offset 0 duplicate true
	// payment-17: 1700 cents
}

func ExampleConnect() {
	ctx := context.Background()
	db, err := sekali.Connect(ctx, []string{"node1.example:9092", "node2.example:9092"},
		sekali.ConnectOptions{User: "payments", Password: os.Getenv("SEKALI_PASSWORD")})
	check(err)
	defer func() { check(db.Close()) }()

	_, err = db.Append(ctx, "payments", sekali.Record{ID: "payment-17", Value: []byte("1700 cents")})
	check(err)
}

// Two tellers have read the same account, and one of them gets to withdraw.
func ExampleDB_AppendAt() {
	ctx := context.Background()
	db, remove := temporary(ctx, "account")
	defer remove()

	page, err := db.Read(ctx, sekali.Position{Topic: "account"}, sekali.ReadOptions{})
	check(err)
	for _, teller := range []string{"first", "second"} {
		_, err := db.AppendAt(ctx, page.Next, sekali.Record{Value: []byte("withdraw all")})
		fmt.Println(teller, "must read again:", errors.Is(err, sekali.ErrMoved))
	}
	// Output:
	// first must read again: false
	// second must read again: true
}

func ExampleDB_Follow() {
	ctx := context.Background()
	db, remove := temporary(ctx, "events")
	defer remove()

	_, err := db.Append(ctx, "events", sekali.Record{Value: []byte("opened")}, sekali.Record{Value: []byte("closed")})
	check(err)
	for r, err := range db.Follow(ctx, sekali.Position{Topic: "events", Offset: -1}) {
		check(err)
		fmt.Println(r.At.Offset, string(r.Value))
		if string(r.Value) == "closed" {
			break
		}
	}
	// Output:
	// 0 opened
	// 1 closed
}

// Each order gets one invoice, however many workers run and wherever they die.
func ExampleWriter_Transact() {
	ctx := context.Background()
	db, remove := temporary(ctx, "orders", "invoices")
	defer remove()
	_, err := db.Append(ctx, "orders", sekali.Record{Value: []byte("tea")}, sekali.Record{Value: []byte("rice")})
	check(err)

	w, err := db.Writer(ctx, "billing-1")
	check(err)
	at, err := db.Committed(ctx, "billing", "orders")
	check(err)
	page, err := db.Read(ctx, at[0], sekali.ReadOptions{})
	check(err)
	check(w.Transact(ctx, func(tx *sekali.Tx) error {
		for _, order := range page.Records {
			tx.Add("invoices", sekali.Record{Value: order.Value})
		}
		return tx.Advance(ctx, "billing", at[0], page.Next)
	}))

	now, err := db.Committed(ctx, "billing", "orders")
	check(err)
	fmt.Println("billing went from", at[0].Offset, "to", now[0].Offset)
	// Output: billing went from -1 to 2
}

// A program fails after its database has committed, and its next start commits the records too.
func ExampleDB_Recover() {
	ctx := context.Background()
	db, remove := temporary(ctx, "ledger")
	defer remove()
	var row sekali.Token // stands for the row in the database
	stored := func(context.Context) (sekali.Token, error) { return row, nil }

	w, err := db.Recover(ctx, "transfers", stored)
	check(err)
	err = w.Transact(ctx, func(tx *sekali.Tx) error {
		tx.Add("ledger", sekali.Record{Value: []byte("rent")})
		token, err := tx.Prepare(ctx)
		if err != nil {
			return err
		}
		row = token
		return errors.New("the database did not respond to its commit")
	})
	fmt.Println("in doubt:", errors.Is(err, sekali.ErrInDoubt))

	_, err = db.Recover(ctx, "transfers", stored)
	check(err)
	for r, err := range db.Follow(ctx, sekali.Position{Topic: "ledger"}) {
		check(err)
		fmt.Println("committed:", string(r.Value))
		break
	}
	// Output:
	// in doubt: true
	// committed: rent
}

// A Kafka client reaches the node in this process without a socket.
func ExampleDB_Dial() {
	ctx := context.Background()
	db, remove := temporary(ctx, "events")
	defer remove()

	client, err := kgo.NewClient(kgo.Dialer(db.Dial), kgo.DefaultProduceTopic("events"))
	check(err)
	defer client.Close()
	check(client.ProduceSync(ctx, kgo.StringRecord("from franz-go")).FirstErr())

	page, err := db.Read(ctx, sekali.Position{Topic: "events"}, sekali.ReadOptions{})
	check(err)
	fmt.Println(string(page.Records[0].Value))
	// Output: from franz-go
}
