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

var hangupIgnored = signal.Ignored(syscall.SIGHUP)

// stopSignals catches SIGINT, SIGTERM and, unless it is ignored as under nohup, SIGHUP.
func stopSignals() chan os.Signal {
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	if !hangupIgnored {
		signal.Notify(signals, syscall.SIGHUP)
	}
	return signals
}

// interruptible is a context that ends with one of stopSignals. A second signal ends the process, but not SIGHUP: a
// closing terminal and its shell each send one.
func interruptible() (context.Context, context.CancelFunc) {
	signals := stopSignals()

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
				} else if n, ok := s.(syscall.Signal); ok && n != syscall.SIGHUP && time.Since(first) > sameSignal {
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
