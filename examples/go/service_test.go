package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"sekali/sekalitest"
)

// start runs a real broker on free ports, and a worker, until the end of the test.
func start(t *testing.T, work func(service, context.Context) error) (*sekalitest.Broker, service) {
	broker := sekalitest.Start(t)
	s := service{db: broker.DB()}
	if err := s.createTopics(t.Context()); err != nil {
		t.Fatal(err)
	}

	var worker sync.WaitGroup
	worker.Go(func() {
		if err := work(s, t.Context()); !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	})
	t.Cleanup(worker.Wait)
	return broker, s
}

func send(t *testing.T, s service, payments ...payment) {
	t.Helper()
	for _, p := range payments {
		if err := s.send(t.Context(), p); err != nil {
			t.Fatal(err)
		}
	}
}

// expect waits until the topic has enough committed records, and compares them all.
func expect(t *testing.T, broker *sekalitest.Broker, topic string, want ...payment) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for len(broker.Records(topic)) < len(want) && time.Now().Before(deadline) {
		time.Sleep(10 * time.Millisecond)
	}

	var got []payment
	for _, record := range broker.Records(topic) {
		p, err := parse(record.Value)
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, p)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("%s has %v, want %v", topic, got, want)
	}
}

var (
	first  = payment{ID: "p1", Account: "ana", Cents: 1700}
	second = payment{ID: "p2", Account: "ana", Cents: 500}
	frozen = payment{ID: "p3", Account: "frozen", Cents: 300}
)

func TestPaymentIsBookedOnceThroughPowerCutAndRepeat(t *testing.T) {
	broker, s := start(t, service.runWorker)

	send(t, s, first)
	expect(t, broker, "ledger", first)

	broker.PowerCut()
	broker.Restart()

	send(t, s, first, second)
	expect(t, broker, "ledger", first, second)
}

func TestDeclinedPaymentCanBeSentBack(t *testing.T) {
	broker, s := start(t, service.runWorker)

	send(t, s, frozen)
	declined := frozen
	declined.Attempt = 1
	expect(t, broker, "failed", declined)

	declined.Account = "ana"
	send(t, s, declined)
	expect(t, broker, "ledger", declined)
}

func TestJobHasOutputOrDeadLetter(t *testing.T) {
	broker, s := start(t, service.runQueue)

	send(t, s, frozen, first)
	expect(t, broker, "dlq.payouts", frozen)
	expect(t, broker, "paid", first)
}
