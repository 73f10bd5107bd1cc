// Command payments is a small payment service. Its arguments say what it does; see errUsage.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"sekali"
)

var errUsage = errors.New("usage: payments topics [queue|wallet] | send | worker | queue | " +
	"wallet | transfer ID FROM TO CENTS | balance ACCOUNT [ACCOUNT...]")

func main() {
	if len(os.Args) < 2 {
		log.Fatal(errUsage)
	}

	err := run(context.Background(), os.Args[1:])
	if err != nil && !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
}

func run(ctx context.Context, args []string) error {
	b, err := bankOfEnvironment()
	if err != nil {
		return err
	}

	brokers := cmp.Or(os.Getenv("BROKERS"), "127.0.0.1:9092")
	db, err := sekali.Connect(ctx, strings.Split(brokers, ","), sekali.ConnectOptions{})
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }() // each write has reported its own outcome

	s := service{db: db, bank: b, prefix: os.Getenv("PREFIX")}
	switch args[0] {
	case "transfer":
		return s.sendTransfer(ctx, args[1:])
	case "balance":
		return s.printBalances(ctx, args[1:], os.Stdout)
	}

	switch strings.Join(args, " ") {
	case "topics":
		return s.createTopics(ctx)
	case "topics queue":
		return s.createQueue(ctx)
	case "topics wallet":
		return s.createWallet(ctx)
	case "send":
		return s.sendLines(ctx, os.Stdin, os.Stdout)
	case "worker":
		return untilSignal(ctx, s.runWorker)
	case "queue":
		return untilSignal(ctx, s.runQueue)
	case "wallet":
		return untilSignal(ctx, s.runWallet)
	}
	return errUsage
}

func bankOfEnvironment() (bank, error) {
	timeout, err1 := seconds("BANK_TIMEOUT", "4")
	patience, err2 := seconds("BANK_PATIENCE", "60")
	return bank{url: os.Getenv("BANK_URL"), timeout: timeout, patience: patience}, errors.Join(err1, err2)
}

func seconds(variable, otherwise string) (time.Duration, error) {
	n, err := strconv.ParseUint(cmp.Or(os.Getenv(variable), otherwise), 10, 32)
	if err != nil {
		return 0, fmt.Errorf("%s must be a whole number of seconds: %w", variable, err)
	}
	return time.Duration(n) * time.Second, nil
}

func untilSignal(ctx context.Context, work func(context.Context) error) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	return work(ctx)
}
