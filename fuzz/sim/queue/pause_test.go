package queue

import (
	"context"
	"testing"
	"time"

	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
	"sekali/internal/share"
	"sekali/internal/vfs"
)

// A node that has missed a pause must not report the queue as resumed.
func TestResumeOnANodeThatIsCutOff(t *testing.T) {
	for cutOff := range 3 {
		inBubble(t, 0, func() *run {
			w := newWorld(0, 3)
			w.calm.Store(true)
			w.host([]*vfs.Mem{vfs.NewMem(), vfs.NewMem(), vfs.NewMem()}, func() { w.resumeOn(cutOff) })
			return w.run
		})
	}
}

func TestTheWaitForSettingsOutlastsACutOff(t *testing.T) {
	const cut = 3 * time.Second

	inBubble(t, 0, func() *run {
		w := newWorld(0, 3)
		w.calm.Store(true)
		w.host([]*vfs.Mem{vfs.NewMem(), vfs.NewMem(), vfs.NewMem()}, func() {
			w.insist("set up the queue", w.setUp)
			c, _ := w.connect()
			w.must(c.AwaitQueueSettings(w.ctx, queueName)) // the queue then has a coordinator

			began := time.Now()
			for _, m := range w.machines {
				w.faults.Go(func() { hold(&m.current().cutOff, cut) })
			}
			time.Sleep(ms)

			w.must(c.AwaitQueueSettings(w.ctx, queueName))
			if took := time.Since(began); took < cut {
				w.failf("after %v, a coordinator without the metadata has vouched for its settings", took)
			}
			w.faults.Wait()
		})
		return w.run
	})
}

func (w *world) resumeOn(cutOff int) {
	w.insist("set up the queue", w.setUp)
	w.insist("begin the queue", func(ctx context.Context, c client) error {
		_, err := c.Take(ctx, queueName, input, front.TakeOptions{})
		return err
	})

	behind, _ := w.machines[cutOff].connect()
	sound, _ := w.machines[(cutOff+1)%3].connect()
	w.faults.Go(func() { hold(&behind.p.cutOff, 3*time.Second) }) // from the metadata, but not from the coordinator
	time.Sleep(ms)

	w.must(sound.ConfigureGroup(w.ctx, queueName, map[string]string{share.PausedSetting: "true"}))
	w.insist("resume the queue", func(ctx context.Context, _ client) error {
		_, err := queueadmin.SetPaused(ctx, behind.Caller, queueName, false)
		return err
	})
	w.faults.Wait()

	settings, err := sound.GroupSettings(w.ctx, queueName)
	w.must(err)
	if settings[share.PausedSetting] == "true" {
		w.failf("the queue is still paused")
	}
}
