package queue

import (
	"context"
	"testing"
	"time"

	"sekali/internal/front/queueadmin"
	"sekali/internal/share"
	"sekali/internal/vfs"
)

// A service ensures its queue at every start, also while the metadata has no quorum.
func TestAnOrderedQueueIsEnsuredWithoutTheMetadata(t *testing.T) {
	const cut = 30 * time.Second
	ensure := func(ctx context.Context, c client) error {
		_, err := queueadmin.Ensure(ctx, c.Caller, queueName, input, map[string]string{share.OrderedSetting: "true"})
		return err
	}

	inBubble(t, 0, func() *run {
		w := newWorld(0, 3)
		w.calm.Store(true)
		w.host([]*vfs.Mem{vfs.NewMem(), vfs.NewMem(), vfs.NewMem()}, func() {
			w.insist("set up the queue", w.setUp)
			w.insist("order the queue", ensure)
			c, _ := w.connect()

			began := time.Now()
			for _, m := range w.machines {
				w.faults.Go(func() { hold(&m.current().cutOff, cut) })
			}
			time.Sleep(ms)

			w.must(ensure(w.ctx, c))
			if took := time.Since(began); took >= cut {
				w.failf("a queue that needed no change has waited %v for the metadata", took)
			}
			w.faults.Wait()
		})
		return w.run
	})
}
