package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/loadgen"
)

// TestBench: each load does as much as it was told, tells it in both forms, and leaves nothing behind; a topic that was
// named stays, with its records.
func TestBench(t *testing.T) {
	x := withDaemon(t)
	pid := strconv.Itoa(os.Getpid())
	for _, c := range []struct {
		words              string
		of                 string
		records, at, bytes int64 // at: the least number of turns
	}{
		{"produce -n 1000 --size 100 --clients 2 -z zstd", "record", 1000, 1000, 100_000},
		{"produce -n 50 --rate 1000 --acks 1", "record", 50, 50, 50 * 1024},
		{"produce -n 2 --size 2KiB", "record", 2, 2, 4096},
		{"produce -n 50 --no-idempotent --linger 1ms", "record", 50, 50, 50 * 1024},
		{"produce -n 20 --records-per-write 8 --size 10 --warm-up 20ms", "write", 24, 3, 240},
		{"txn -n 32 --records-per-transaction 16 --size 10 --partitions 4 --spread", "transaction", 32, 2, 320},
		{"consume -n 500 --size 10 --partitions 3 --clients 2", "fetch", 500, 1, 5_000},
		{"txn -n 95 --records-per-transaction 10 --size 10", "transaction", 100, 10, 1_000},
		{"roundtrip -n 20 --size 10 --clients 3 --partitions 2", "round trip", 20, 20, 20 * 26},
		{"roundtrip -n 20 --size 10 --rate 1000", "round trip", 20, 20, 20 * 26},
	} {
		words := append([]string{"bench"}, strings.Fields(c.words)...)
		r := read[loadgen.Result](x, append(words, "--server-pid", pid)...)
		if r.Of != c.of || r.Records != c.records || r.Turns < c.at || r.Bytes != c.bytes {
			t.Errorf("%s: %+v", c.words, r)
		}
		if l := r.Latency; l.P50 <= 0 || l.P50 > l.P99 || l.P99 > l.P999 || l.P999 > l.Max+0.01*l.Max ||
			r.RecordsPS <= 0 || r.Client.Resident == 0 || r.Server == nil || r.Server.PID != os.Getpid() {
			t.Errorf("%s: %+v, server %+v", c.words, r, r.Server)
		}
	}
	if left := read[[]listedTopic](x, "topic", "list"); len(left) != 0 {
		t.Errorf("left behind: %+v", left)
	}
	x.must("topic", "create", "orders")
	out := x.must("bench", "produce", "--topic", "orders", "-n", "10", "--size", "3")
	for _, want := range []string{"RECORDS", "P99.9 MS", "client"} {
		if !strings.Contains(out, want) {
			t.Errorf("the tables lack %s:\n%s", want, out)
		}
	}
	// One more has opened the way for those that count.
	if n := strings.Count(x.must("consume", "orders", "-e"), "\n"); n != 11 {
		t.Errorf("%d records in the topic that was named, want 11", n)
	}
	if r := read[loadgen.Result](x, "bench", "consume", "--topic", "orders", "-n", "4"); r.Records != 4 {
		t.Errorf("read %d records, want 4", r.Records)
	}
}

// TestBenchSpreads: --spread reaches every partition of a named topic, whatever --partitions says.
func TestBenchSpreads(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "orders", "--partitions", "5")
	x.must("bench", "produce", "--topic", "orders", "-n", "200", "--size", "3", "--spread", "--records-per-write", "200")
	for p := range 5 {
		if x.must("consume", "orders", "-e", "--partition", strconv.Itoa(p)) == "" {
			t.Errorf("partition %d got no record", p)
		}
	}
}

// TestBenchFindsDaemon: a daemon on the same machine needs no --server-pid, a process of another name does.
func TestBenchFindsDaemon(t *testing.T) {
	x := withDaemon(t)
	words := []string{"bench", "produce", "-n", "1"}
	if r := read[loadgen.Result](x, words...); r.Server != nil {
		t.Errorf("took %+v for the daemon", r.Server)
	}
	comm := fmt.Sprintf("/proc/%d/comm", os.Getpid())
	name, err := os.ReadFile(comm)
	ok(t, err)
	ok(t, os.WriteFile(comm, []byte("sekali"), 0))
	defer func() { ok(t, os.WriteFile(comm, name, 0)) }()
	if r := read[loadgen.Result](x, words...); r.Server == nil || r.Server.PID != os.Getpid() {
		t.Errorf("found %+v, want process %d", r.Server, os.Getpid())
	}
}

// TestBenchRefusals: what cannot be measured is said with its reason, and in time.
func TestBenchRefusals(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "empty")
	for words, says := range map[string]string{
		"produce --topic none -n 1":              "UNKNOWN_TOPIC_OR_PARTITION",
		"consume --topic none":                   "UNKNOWN_TOPIC_OR_PARTITION",
		"consume --topic empty":                  "nothing was measured",
		"produce --size 9223372036854775807":     "--size",
		"produce --rate NaN":                     "--rate",
		"produce --size 0":                       "--size",
		"produce --size 2000000 -n 1":            "MESSAGE_TOO_LARGE",
		"txn --records-per-transaction 0":        "--records-per-transaction",
		"produce -n 1 --server-pid 2147483647":   "process 2147483647",
		"roundtrip -n 1 --acks 2":                "--acks",
		"produce -n 1 --bootstrap 127.0.0.1:x":   "is no port",
		"roundtrip -n 1 --topic none --rate 100": "UNKNOWN_TOPIC_OR_PARTITION",
	} {
		x.refused(says, append([]string{"bench"}, strings.Fields(words)...)...)
	}
}

// TestRoundTripsDoNotOverlap: the trips of one client without a rate follow each other, so that all of them together
// take no longer than the run.
func TestRoundTripsDoNotOverlap(t *testing.T) {
	r := read[loadgen.Result](withDaemon(t), "bench", "roundtrip", "-n", "2")
	const precision = 1.01 // of the histogram
	if l := r.Latency; l.P50+l.Max > precision*1000*r.Seconds {
		t.Errorf("two trips of %v and %v ms in %v s", l.P50, l.Max, r.Seconds)
	}
}

// unanswered is a connection on which no answer comes any more once a Produce request was sent.
type unanswered struct{ net.Conn }

func (c unanswered) Write(frame []byte) (int, error) {
	if binary.BigEndian.Uint16(frame[4:]) == uint16(kmsg.Produce) {
		return len(frame), nil
	}
	return c.Conn.Write(frame)
}

// TestBenchGivesUp: a run ends although the batch of a transaction is never answered.
func TestBenchGivesUp(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "orders")
	flags := clientFlags{Bootstrap: []string{x.d.addr}, Timeout: 2 * time.Second}
	dialer := kgo.Dialer(func(ctx context.Context, network, host string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, host)
		return unanswered{c}, err
	})
	_, err := loadgen.Run(t.Context(), loadgen.Txn{Each: 1}, loadgen.Options{
		NewClient: func(opts ...kgo.Opt) (*kgo.Client, error) { return flags.client(append(opts, dialer)...) },
		Topic:     "orders", Records: 2, Size: 1, Clients: 2, Timeout: flags.Timeout,
	})
	if err == nil || !strings.Contains(err.Error(), "answered nothing") {
		t.Errorf("ended with %v", err)
	}
}
