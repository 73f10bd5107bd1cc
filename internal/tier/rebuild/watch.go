package rebuild

import (
	"context"
	"sync"

	"github.com/cespare/xxhash/v2"

	"sekali/internal/blob"
	"sekali/internal/tier/tierformat"
)

// Watcher is a bucket that notes the partitions of which a manifest could not be read, whoever tried: a consumer, an
// upload, a backup or a sweep. Any goroutine may use it.
type Watcher struct {
	blob.Store
	suspects sync.Map // the keys are of type tierformat.ID
}

// Get implements blob.Store.
func (w *Watcher) Get(ctx context.Context, name string, off, n int64) ([]byte, error) {
	b, err := w.Store.Get(ctx, name, off, n)
	if off != 0 || n >= 0 { // a manifest is always read whole
		return b, err
	}
	parsed, ok := tierformat.ParseName(name)
	if !ok || !parsed.OfManifest() {
		return b, err
	}

	damaged := err == nil && xxhash.Sum64(b) != parsed.Tag
	if IsLoss(err) || damaged {
		w.Suspect(parsed.ID)
	}
	return b, err
}

// Suspect notes a partition.
func (w *Watcher) Suspect(id tierformat.ID) { w.suspects.Store(id, nil) }

// Take returns the noted partitions and forgets them. Their keys may name other manifests by now.
func (w *Watcher) Take() (ids []tierformat.ID) {
	for key := range w.suspects.Range {
		if id, ok := key.(tierformat.ID); ok {
			w.suspects.Delete(id)
			ids = append(ids, id)
		}
	}
	return ids
}
