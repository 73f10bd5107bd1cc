package main

import (
	"context"
	"errors"

	"sekali"
)

func init() { runNode = runDB }

func runDB(ctx context.Context, dir, admin string, meanwhile func()) error {
	db, err := sekali.Open(ctx, dir, sekali.Options{Settings: map[string]string{"sekali.admin": admin}})
	if err != nil {
		return err
	}
	if err = db.EnsureTopic(ctx, "t", 1, nil); err == nil {
		_, err = db.Append(ctx, "t", sekali.Record{})
	}
	meanwhile()
	return errors.Join(err, db.Close())
}
