package broker_test

import (
	"context"
	"fmt"
	"log"

	"sekali/broker"
)

// This runs a node on a free port of the calling process.
func Example() {
	ctx := context.Background()

	config := broker.Defaults()
	config.Store.Dir = "data"
	config.Admin = ""
	config.Listeners[0].Addr = "127.0.0.1:0"

	server, err := broker.Open(ctx, config)
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		if err := server.Serve(); err != nil {
			log.Print(err)
		}
	}()

	fmt.Println("Kafka clients connect to", server.Addrs()[0])

	if err := server.Shutdown(ctx); err != nil {
		log.Fatal(err)
	}
}
