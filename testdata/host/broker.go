package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"

	"sekali/broker"
)

func init() { runNode = runBroker }

// runBroker uses only what the first release had, and asks the admin port for the difference of two profiles.
func runBroker(ctx context.Context, dir string) error {
	c := broker.Defaults()
	c.Store.Dir, c.Admin, c.Log = dir, "127.0.0.1:0", slog.New(slog.DiscardHandler)
	if err := c.Set("listeners", "PLAINTEXT://127.0.0.1:0"); err != nil {
		return err
	}
	server, err := broker.Open(ctx, c)
	if err != nil {
		return err
	}
	report()
	resp, err := http.Get("http://" + server.AdminAddr().String() + "/debug/pprof/heap?seconds=1")
	if err == nil {
		fmt.Println(resp.Status, resp.Header.Get("Content-Disposition"))
		err = resp.Body.Close()
	}
	return errors.Join(err, server.Shutdown(ctx))
}
