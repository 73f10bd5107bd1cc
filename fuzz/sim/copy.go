package sim

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"path"
	"time"

	"sekali/internal/backup"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// copied takes an image of the running node's directory, lets the node go on, and copies the image to a disk of its
// own. nil, nil: the node died, or a partition was offline, of which there is no image.
func (n *node) copied(goOn func()) (*vfs.Mem, error) {
	image, err := n.store.Image()
	if n.dead() {
		return nil, nil
	}
	if err != nil {
		if _, ok := errors.AsType[*store.OfflineError](err); ok {
			return nil, nil
		}
		return nil, err
	}
	defer image.Close()
	goOn()
	var stream bytes.Buffer
	err = backup.Send(&stream, image, "")
	if n.dead() {
		return nil, nil
	}
	to := vfs.NewMem()
	if err == nil {
		_, err = backup.Receive(&stream, to, dataDir, image.Size(), func(int64) {})
	}
	if err == nil {
		err = to.Remove(path.Join(dataDir, store.ManifestFile))
	}
	if err == nil {
		err = to.SyncDir(dataDir)
	}
	return to, err
}

// goAhead lets some flushes through, and perhaps a second of housekeeping pass.
func (n *node) goAhead(r *rand.Rand, flushes int) {
	n.pass(r.IntN(flushes))
	if r.IntN(2) == 0 && !n.dead() {
		n.clk.Advance(time.Second)
		n.through(n.store.Tick)
	}
}

// move ends the process; the next one finds another disk.
func (n *node) move(to *vfs.Mem) {
	n.end(nil)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.next = to
}

// migrate starts the next process from a copy of the directory that was taken while this one ran. Whatever happened
// after the image was taken, also while it was copied, must not be there: for the clients it is the death of the
// process at that moment.
func (w *txnWorld) migrate(r *rand.Rand) {
	if w.compact(-1); w.node.dead() { // an image waits for it
		return
	}
	to, err := w.node.copied(func() {
		w.node.goAhead(r, 4)
		if r.IntN(2) == 0 && !w.node.dead() {
			w.engine.Tick()
			w.node.rest()
		}
	})
	switch {
	case err != nil:
		w.fail("copying the directory: %v", err)
	case to == nil:
		return
	}
	w.stats.Copies++
	w.node.move(to)
	w.bury()
	w.boot(r)
}

// migrate is the same for plain producers.
func (w *world) migrate(r *rand.Rand) {
	if w.node.dead() || w.faulty || w.limited {
		return
	}
	to, err := w.node.copied(func() {
		w.node.goAhead(r, 3)
		w.answers.take() // they tell of what the copy does not hold
	})
	switch {
	case err != nil:
		w.fail("copying the directory: %v", err)
	case to == nil:
		return
	}
	w.stats.Copies++
	w.node.move(to)
	w.node.rest()
	w.answers.take()
	w.bury()
	w.boot(r)
}
