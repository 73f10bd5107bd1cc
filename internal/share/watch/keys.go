package watch

import (
	"context"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/share/queues"
)

const (
	readKeysEvery = time.Second // as often as a waiting worker asks
	readKeysWait  = 10 * time.Second
	keyReadsMax   = 8 // at once
)

// keepReadingKeys lets ordered queues learn their keys where no worker does. Without them a queue cannot tell a due job
// from one that waits behind its key. A read that fails is asked for again.
func (w *Watcher) keepReadingKeys(ctx context.Context) {
	for clock.SleepUnless(w.c.Clock, readKeysEvery, ctx.Done()) {
		listed := make(chan []queues.WantedKeys, 1)
		w.c.WantedKeys(func(all []queues.WantedKeys) { listed <- all })
		select {
		case all := <-listed:
			w.readKeys(ctx, all)
		case <-ctx.Done():
		}
	}
}

func (w *Watcher) readKeys(ctx context.Context, all []queues.WantedKeys) {
	var reads sync.WaitGroup
	defer reads.Wait()

	running := make(chan struct{}, keyReadsMax)
	for _, wanted := range all {
		running <- struct{}{}
		reads.Go(func() {
			defer func() { <-running }()
			ctx, cancel := clock.WithTimeout(ctx, w.c.Clock, readKeysWait)
			defer cancel()
			w.c.Node.ReadKeys(ctx, wanted.Group, wanted.Topic, wanted.Partitions)
		})
	}
}
