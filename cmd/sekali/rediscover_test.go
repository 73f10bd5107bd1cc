package main

import (
	"io"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"sekali/internal/testkit"
)

// The coordinator keeps its id and changes its address before the transaction ends, or takes in another partition.
func TestProduceFollowsItsCoordinatorToAnotherAddress(t *testing.T) {
	for name, c := range map[string]struct{ rest, want string }{
		"commit":        {"", "one\n"},
		"add partition": {`{"value":"two","partition":1}` + "\n", "one\ntwo\n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old, _ := newNode(t)
			successor, _ := newNode(t)
			successor.words[slices.Index(successor.words, successor.dir)] = old.dir
			old.start()
			old.says("is ready")
			old.run("", "topic", "create", "orders", "-p", "2")

			in, feed := io.Pipe()
			log, ended := &testkit.Log{}, make(chan int, 1)
			go func() {
				defer func() { _ = in.Close() }()
				ended <- run([]string{"produce", "orders", "--json", "--transaction", "--timeout", "30s",
					"-b", old.addr + "," + successor.addr}, streams{in: in, out: log, err: log})
			}()
			_, err := io.WriteString(feed, `{"value":"one","partition":0}`+"\n")
			ok(t, err)
			for len(ended) == 0 && old.run("", "consume", "orders", "-e", "--isolation", "read_uncommitted") == "" {
				time.Sleep(10 * time.Millisecond)
			}
			old.signal(syscall.SIGTERM)
			successor.start()
			successor.says("is ready")
			_, err = io.WriteString(feed, c.rest)
			ok(t, err)
			ok(t, feed.Close())
			if code := <-ended; code != exitOK {
				t.Fatalf("status %d: %s", code, log)
			}
			got := slices.Sorted(strings.Lines(successor.run("", "consume", "orders", "-e")))
			if strings.Join(got, "") != c.want {
				t.Errorf("consumed %q", got)
			}
		})
	}
}
