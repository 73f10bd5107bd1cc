package sekali_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"sekali"
)

func ExampleDB_Backup() {
	ctx := context.Background()
	db, remove := temporary(ctx, "payments")
	defer remove()
	_, err := db.Append(ctx, "payments", sekali.Record{Value: []byte("1700 cents")})
	check(err)
	backups, err := os.MkdirTemp("", "backups")
	check(err)
	defer func() { check(os.RemoveAll(backups)) }()

	monday := filepath.Join(backups, "monday")
	check(db.Backup(ctx, monday))

	err = db.Backup(ctx, monday) // no backup is ever overwritten
	fmt.Println("rejected:", errors.Is(err, sekali.ErrInvalid))

	data := filepath.Join(backups, "data")
	check(sekali.Restore(ctx, monday, data, sekali.Options{}))
	restored, err := sekali.Open(ctx, data, sekali.Options{})
	check(err)
	defer func() { check(restored.Close()) }()
	for record, err := range restored.ReadTopic(ctx, "payments") {
		check(err)
		fmt.Printf("restored: %s\n", record.Value)
	}
	// Output:
	// rejected: true
	// restored: 1700 cents
}
