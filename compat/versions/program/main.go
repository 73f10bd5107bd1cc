// Command program is the Go clients without the harness, so that it builds with older releases of their libraries.
package main

import (
	"context"
	"fmt"
	"os"

	"sekali/compat/client"
)

func main() {
	if err := client.Main(context.Background(), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
