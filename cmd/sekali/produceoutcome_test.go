package main

import (
	"bytes"
	"io"
	"strings"
	"testing"
)

// A fenced produce says "aborted" only if nobody else can have committed its transaction.
func TestProduceReportsATakenTransaction(t *testing.T) {
	x := servePrepared(t, t.TempDir())
	defer x.d.stop(t)
	const aborted, unknown = "the transaction is aborted", "outcome unknown: another program"
	for _, c := range []struct{ id, steps, rest, want string }{
		{"committed", "prepare recover complete", "", unknown},
		{"more", "prepare complete", "k:2\n", unknown},
		{"open", "prepare recover", "", unknown},
		{"bad", "prepare", "no key\n", unknown},
		{"fenced", "recover", "", aborted},
		{"fenced-more", "recover", "k:2\n", aborted},
	} {
		x.must("topic", "create", c.id)
		claim, token := strings.TrimSpace(x.must("txn", "recover", c.id)), ""
		in, feed := io.Pipe()
		var errs bytes.Buffer
		status := make(chan int, 1)
		go func() {
			status <- run([]string{"produce", c.id, "-K", ":", "--transactional-id", c.id, "--bootstrap", x.d.addr},
				streams{in: in, out: io.Discard, err: &errs})
			_ = in.Close()
		}()
		_, err := io.WriteString(feed, "k:1\n")
		ok(t, err)
		x.prints("consume "+c.id+" -n 1 --isolation read_uncommitted", "1")
		for step := range strings.FieldsSeq(c.steps) {
			switch step {
			case "prepare":
				token = strings.TrimSpace(x.must("txn", step, c.id, "--claim", claim))
			case "recover":
				x.must("txn", step, c.id)
			case "complete":
				x.must("txn", step, c.id, "--token", token, "--commit")
				x.prints("consume "+c.id+" -n 1", "1")
			}
		}
		_, err = io.WriteString(feed, c.rest)
		ok(t, err)
		ok(t, feed.Close())
		if code := <-status; code != exitFailed || !strings.Contains(errs.String(), c.want) {
			t.Errorf("%s: status %d, said %q; want %q", c.id, code, &errs, c.want)
		}
	}
}

func TestProduceReportsAnAbortWithoutResponse(t *testing.T) {
	x := servePrepared(t, t.TempDir())
	x.must("topic", "create", "t")
	x.feeds("", exitOK, "txn recover id") // creates the internal topics, which may take longer than the timeout below
	in, feed := io.Pipe()
	var errs bytes.Buffer
	status := make(chan int, 1)
	go func() {
		status <- run(strings.Fields("produce t -K : --transactional-id id --timeout 3s --bootstrap "+x.d.addr),
			streams{in: in, out: io.Discard, err: &errs})
		_ = in.Close()
	}()
	_, err := io.WriteString(feed, "k:1\n")
	ok(t, err)
	x.prints("consume t -n 1 --isolation read_uncommitted", "1")
	x.d.stop(t)
	_, err = io.WriteString(feed, "no key\n")
	ok(t, err)
	ok(t, feed.Close())
	code := <-status
	said := errs.String()
	if code != exitFailed || !strings.Contains(said, "not confirmed") || strings.Contains(said, "is aborted") {
		t.Errorf("status %d, said %q", code, said)
	}
}
