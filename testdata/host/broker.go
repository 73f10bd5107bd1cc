package main

import (
	"context"
	"log/slog"

	"sekali/broker"
)

func init() { runNode = runBroker }

// runBroker uses only what the first release had.
func runBroker(ctx context.Context, dir, admin string, meanwhile func()) error {
	c := broker.Defaults()
	c.Store.Dir = dir
	c.Admin = admin
	c.Log = slog.New(slog.DiscardHandler)
	if err := c.Set("listeners", "PLAINTEXT://127.0.0.1:0"); err != nil {
		return err
	}
	server, err := broker.Open(ctx, c)
	if err != nil {
		return err
	}
	meanwhile()
	return server.Shutdown(ctx)
}
