package sekali_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"sekali"
)

// The command "sekali restore BACKUP DIR" makes a data directory of the backup.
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
	// Output: rejected: true
}
