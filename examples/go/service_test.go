package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sekali/sekalitest"
)

// start runs a real broker on free ports, and a worker, until the end of the test.
func start(t *testing.T, create, work func(service, context.Context) error) (*sekalitest.Broker, service) {
	broker := sekalitest.Start(t)
	s := service{db: broker.DB()}
	if err := create(s, t.Context()); err != nil {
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

// expect waits until the topic has enough committed records, and compares them all, in any order.
func expect(t *testing.T, broker *sekalitest.Broker, topic string, want ...string) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for len(broker.Records(topic)) < len(want) && time.Now().Before(deadline) {
		time.Sleep(10 * time.Millisecond)
	}

	var got []string
	for _, record := range broker.Records(topic) {
		got = append(got, string(record.Value))
	}
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Fatalf("%s has %v, want %v", topic, got, want)
	}
}

var (
	first  = payment{ID: "p1", Account: "ana", Cents: 1700}
	second = payment{ID: "p2", Account: "ana", Cents: 500}
	frozen = payment{ID: "p3", Account: "frozen", Cents: 300}
	silent = payment{ID: "p4", Account: "silent", Cents: 400}
)

const (
	firstDebit  = `{"id":"p1","account":"ana","cents":-1700}`
	firstCredit = `{"id":"p1","account":"shop","cents":1700}`
	nextAttempt = `{"id":"p3","account":"frozen","cents":300,"attempt":1,"retry":0}`
)

func TestPaymentIsBookedOnceThroughPowerCutAndDuplicate(t *testing.T) {
	broker, s := start(t, service.createTopics, service.runWorker)

	send(t, s, first)
	expect(t, broker, "ledger", firstDebit, firstCredit)

	broker.PowerCut()
	broker.Restart()

	send(t, s, first, second)
	expect(t, broker, "ledger", firstDebit, firstCredit,
		`{"id":"p2","account":"ana","cents":-500}`, `{"id":"p2","account":"shop","cents":500}`)
}

func TestWhatIsNotChargedIsSetAsideAndCanBeSentBack(t *testing.T) {
	broker, s := start(t, service.createTopics, service.runWorker)

	send(t, s, frozen, silent, first)
	expect(t, broker, "failed", nextAttempt)
	expect(t, broker, "unresolved", `{"id":"p4","account":"silent","cents":400,"attempt":0,"retry":1}`)
	expect(t, broker, "ledger", firstDebit, firstCredit)

	send(t, s, payment{ID: "p3", Account: "frozen", Cents: 300, Attempt: 1})
	expect(t, broker, "failed", nextAttempt, `{"id":"p3","account":"frozen","cents":300,"attempt":2,"retry":0}`)
}

func TestJobHasEntriesOrNextAttempt(t *testing.T) {
	broker, s := start(t, service.createQueue, service.runQueue)

	send(t, s, frozen, first)
	expect(t, broker, "failed", nextAttempt)
	expect(t, broker, "paid", firstDebit, firstCredit)
}

func TestNeitherWorkerTakesThePaymentsOfTheOther(t *testing.T) {
	_, s := start(t, service.createTopics, service.runWorker)
	if s.createQueue(t.Context()) == nil || s.runQueue(t.Context()) == nil {
		t.Error("the queue takes the group's payments")
	}

	s.prefix = "q-"
	if err := s.createQueue(t.Context()); err != nil {
		t.Fatal(err)
	}
	if s.createTopics(t.Context()) == nil || s.runWorker(t.Context()) == nil {
		t.Error("the group takes the queue's payments")
	}
}

func TestSenderTakesFileFromWindowsOrNamesTheCause(t *testing.T) {
	broker, s := start(t, service.createTopics, service.runWorker)

	for file, want := range map[string]string{
		"\ufeff" + `{"id":"p1","account":"Müller","cents":1}` + "\r\n\r\n": "stored p1\n",
		`{"id":"p2","account":"M` + "\xfc" + `ller","cents":1}`:            "failed line 1: the text is not UTF-8",
		`{"id":"p3","account":"ana","cents":1,"currency":"JPY"}`:           "currency",
		`{"id":"p4","account":"ana","cents":1,"cents":2}`:                  "duplicate",
	} {
		var out strings.Builder
		err := s.sendLines(t.Context(), strings.NewReader(file), &out)
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q gives %q and %v, want %q", file, &out, err, want)
		}
	}
	expect(t, broker, "payments", `{"id":"p1","account":"Müller","cents":1,"attempt":0,"retry":0}`)
}
