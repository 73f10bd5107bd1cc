package queue

import (
	"flag"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/testkit/slow"
)

var (
	seedsFlag = flag.Uint64("seeds", uint64(len(faults)), "how many seeds to play")
	firstFlag = flag.Uint64("first", 1, "the first of the seeds")
	seedFlag  = flag.Uint64("seed", 0, "the one seed to play, -seeds times: its interleavings differ")
	faultFlag = flag.String("fault", "", "the fault with which every script begins")
	forFlag   = flag.Duration("for", 24*time.Hour, "after how long to begin no further seed")
	stuckFlag = flag.Duration("stuck", 10*time.Minute, "the real time after which a seed counts as a deadlock")
)

// extraSeedsMax bounds the seeds that are played beyond -seeds until every event has occurred.
const extraSeedsMax = 100

func TestOneNode(t *testing.T) {
	slow.Sweep(t)
	campaign(t, 1)
}

func TestThreeNodes(t *testing.T) {
	slow.Sweep(t)
	campaign(t, 3)
}

func campaign(t *testing.T, nodes int) {
	t.Parallel()
	ballast := make([]byte, 64<<20) // or the collector would run all the time
	defer runtime.KeepAlive(ballast)
	missing := []string{redeliveries, refusedClaims, letters, restores, redrives, scheduled, keyWaits, letterWaits,
		postponements, postponedLetters, postponedWaits, pausedTakes, lastDeliveries, sharedCommits, staleInRounds,
		abortedTrials, contestedTrials, rejectedInRounds}
	for _, name := range frontEnds {
		missing = append(missing, commitsBy+name)
	}
	events, began, n := map[string]int{}, time.Now(), uint64(0)
	for ; n < *seedsFlag && time.Since(began) < *forFlag || len(missing) > 0; n++ {
		seed := *firstFlag + n
		if *seedFlag > 0 {
			seed, missing = *seedFlag, nil
		}
		if n > *seedsFlag+extraSeedsMax {
			t.Fatalf("%d seeds met no %q", n, missing)
		}
		for event, times := range inBubble(t, seed, func() *run { return play(seed, nodes) }).events {
			events[event] += times
		}
		missing = slices.DeleteFunc(missing, func(event string) bool { return events[event] > 0 })
	}
	t.Logf("%d seeds in %.1f s met: %v", n, time.Since(began).Seconds(), events)
}

func inBubble(t *testing.T, seed uint64, play func() *run) (r *run) {
	watchdog := time.AfterFunc(*stuckFlag, func() {
		debug.SetTraceback("all")
		panic(fmt.Sprintf("seed %d does not end: a deadlock that the bubble cannot see", seed))
	})
	defer watchdog.Stop()
	synctest.Test(t, func(t *testing.T) {
		if r = play(); r.violation != nil {
			t.Errorf("seed %d: %v\nrepeat: go test ./fuzz/sim/queue -run %s -args -seed=%d\n%v",
				seed, r.violation, t.Name(), seed, &r.trace)
		}
		time.Sleep(time.Minute) // the timeouts of dead processes run out
	})
	return r
}
