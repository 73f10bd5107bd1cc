package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"time"

	"sekali"
	"sekali/internal/localcluster"
)

var windowChanges = flag.Int("window-changes", 2000, "that TestCaseWindowChanges makes")

const (
	windowTopics  = 200 // changed in one round
	windowWriters = 20  // side by side

	// forgetAfter outlasts a window of a second, the extra second after an election, and the housekeeping.
	forgetAfter = 5 * time.Second
)

// A service lengthens its topic's window, and at once replays its outbox. In every other round nodes pause meanwhile,
// too briefly to be fenced or for longer.
func TestCaseWindowChanges(t *testing.T) {
	if *binary == "" || os.Getenv("SEKALI_SIZE") != "full" {
		t.Skip("needs the built daemon and several minutes: run make cluster-cases")
	}
	rounds := (*windowChanges + windowTopics - 1) / windowTopics
	ctx, cancel := context.WithTimeout(t.Context(), patience*time.Duration(1+rounds))
	defer cancel()

	c := startCluster(ctx, t, t.TempDir())
	db, err := sekali.Connect(ctx, c.Addrs(), sekali.ConnectOptions{})
	ok(t, err)
	defer func() { ok(t, db.Close()) }()
	createSoleReplicas(ctx, t, c)

	random := rand.New(rand.NewPCG(1, 1))
	var pauses int
	for round := range rounds {
		record := sekali.Record{ID: fmt.Sprint("p", round), Value: []byte("1700 cents")}
		ok(t, eachWindowTopic(func(name string) error { return sendUnder(ctx, db, name, "1s", record) }))
		time.Sleep(forgetAfter)

		done := make(chan error, 1)
		go func() {
			done <- eachWindowTopic(func(name string) error { return sendUnder(ctx, db, name, "1h", record) })
		}()
		for round%2 == 1 && len(done) == 0 {
			pauseOne(t, c, random)
			pauses++
		}
		ok(t, <-done)
	}

	ok(t, c.AwaitInSync(ctx))
	ok(t, eachWindowTopic(func(name string) error { return holdsRecords(ctx, db, name, rounds) }))
	t.Logf("%d changes of a window beside %d pauses", rounds*windowTopics, pauses)
}

func windowTopic(i int) string { return fmt.Sprint("outbox-", i) }

// createSoleReplicas gives every fifth topic one replica, whose leader no follower holds back.
func createSoleReplicas(ctx context.Context, t *testing.T, c *localcluster.Cluster) {
	admin := (&trial{T: t, Cluster: c, ctx: ctx}).adminAt(c.Nodes...)
	for i := 0; i < windowTopics; i += 5 {
		_, err := admin.CreateTopic(ctx, 1, 1, nil, windowTopic(i))
		ok(t, err)
	}
}

func eachWindowTopic(do func(name string) error) error {
	errs := make([]error, windowTopics)
	var writers sync.WaitGroup
	for first := range windowWriters {
		writers.Go(func() {
			for i := first; i < windowTopics; i += windowWriters {
				if err := do(windowTopic(i)); err != nil {
					errs[i] = fmt.Errorf("%s: %w", windowTopic(i), err)
				}
			}
		})
	}

	writers.Wait()
	return errors.Join(errs...)
}

func sendUnder(ctx context.Context, db *sekali.DB, name, window string, record sekali.Record) error {
	if err := db.EnsureTopic(ctx, name, 1, map[string]string{"sekali.dedup.window.ms": window}); err != nil {
		return err
	}
	_, err := db.Append(ctx, name, record)
	return err
}

func pauseOne(t *testing.T, c *localcluster.Cluster, random *rand.Rand) {
	length := 200 * time.Millisecond
	if random.IntN(4) == 0 {
		length = 3 * time.Second
	}

	n := c.Nodes[random.IntN(len(c.Nodes))]
	ok(t, n.Pause())
	time.Sleep(length)
	ok(t, n.Resume())
	time.Sleep(length / 2)
}

// holdsRecords fails unless a topic has so many records, no two of them with one id.
func holdsRecords(ctx context.Context, db *sekali.DB, name string, want int) error {
	seen := map[string]bool{}
	for at := (sekali.Position{Topic: name}); ; {
		page, err := db.Read(ctx, at, sekali.ReadOptions{})
		if err != nil {
			return err
		}
		if page.Next == at {
			break
		}

		for _, r := range page.Records {
			if seen[r.ID] {
				return fmt.Errorf("%s is stored again at offset %d", r.ID, r.At.Offset)
			}
			seen[r.ID] = true
		}
		at = page.Next
	}

	if len(seen) != want {
		return fmt.Errorf("it has %d records, not %d", len(seen), want)
	}
	return nil
}
