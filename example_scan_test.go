package sekali_test

import (
	"context"
	"fmt"
	"strconv"

	"sekali"
)

func ExampleDB_Appender() {
	ctx := context.Background()
	db, remove := temporary(ctx, "readings")
	defer remove()

	appender := db.Appender(ctx, "readings", sekali.AppenderOptions{})
	var last *sekali.Pending
	for n := range 1000 {
		var err error
		last, err = appender.Append(ctx, sekali.Record{Value: []byte(strconv.Itoa(n))})
		check(err)
	}
	check(appender.Flush(ctx)) // all are durable now
	results, err := last.Wait(ctx)
	fmt.Println(results[0].Offset, err)
	// Output: 999 <nil>
}

func ExampleDB_Scan() {
	ctx := context.Background()
	db, remove := temporary(ctx, "ledger")
	defer remove()
	_, err := db.Append(ctx, "ledger", sekali.Record{Value: []byte("1700")}, sekali.Record{Value: []byte("-250")})
	check(err)

	balance := 0
	next, err := db.Scan(ctx, sekali.Position{Topic: "ledger", Offset: -1}, sekali.ScanOptions{},
		func(r *sekali.Lent) error {
			cents, err := strconv.Atoi(string(r.Value)) // r is valid until this function returns
			balance += cents
			return err
		})
	fmt.Println(balance, next.Offset, err)
	// Output: 1450 2 <nil>
}
