package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// sameSignal is the time within which two signals count as one: timeout(1) signals the process and then its group.
const sameSignal = 50 * time.Millisecond

// interruptible is a context that ends with SIGINT or SIGTERM. A second signal ends the process.
func interruptible() (context.Context, context.CancelFunc) {
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	ctx, interrupt := context.WithCancel(context.Background())
	done, stop := context.WithCancel(context.Background())
	go func() {
		var first time.Time
		for {
			select {
			case <-done.Done():
				return
			case s := <-signals:
				if first.IsZero() {
					first = time.Now()
					interrupt()
				} else if n, ok := s.(syscall.Signal); ok && time.Since(first) > sameSignal {
					os.Exit(128 + int(n)) // without a word: a blocked standard error may be why it was sent
				}
			}
		}
	}()
	return ctx, func() {
		signal.Stop(signals)
		stop()
		interrupt()
	}
}
