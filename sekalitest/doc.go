// Package sekalitest runs the real broker inside a Go test, with lost acknowledgements, kills and power cuts on demand.
//
//	b := sekalitest.Start(t, sekalitest.Topic("payments", 1))
//	b.LoseAcks(1)
//	pay(b.Addrs()) // the code under test, with any Kafka client
//	b.PowerCut()
//	b.Restart()
//	if got := b.Records("payments"); len(got) != 1 {
//		t.Errorf("one payment is stored %d times", len(got))
//	}
//
// The broker keeps its files in memory, on a simulated disk that knows what was flushed, and listens on free loopback
// ports. Brokers share nothing, so tests may run in parallel. When the test ends the broker stops and leaves no
// goroutine; if the test failed, the end of the broker's log is printed.
//
// It also runs under testing/synctest, where minutes of backoffs and timeouts pass at once. Give Kafka and HTTP clients
// [Broker.DialContext] there. With franz-go, run go test -tags synctests: without that tag it can wait on a mutex,
// which stops the simulated clock and hangs the test.
//
// The settings are the daemon's, except that groups have no initial rebalance delay, the topics of offsets and of
// transactions have three partitions, and the write-ahead log is off. [Set] changes these too.
//
// Methods of [Broker] and [Fault] may be called concurrently. They report misuse and timeouts with Fatalf, which
// package testing allows only on the test's own goroutine.
package sekalitest
