// Command client appends to a daemon and opens no directory.
package main

import (
	"context"
	"log"
	"os"

	"sekali"
)

func main() {
	db, err := sekali.Connect(context.Background(), os.Args[1:], sekali.ConnectOptions{})
	if err == nil {
		_, err = db.Append(context.Background(), "t", sekali.Record{})
	}
	if err != nil {
		log.Fatal(err)
	}
}
