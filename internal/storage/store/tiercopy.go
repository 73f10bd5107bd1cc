package store

import (
	"errors"
	iofs "io/fs"
	"path"
	"sync"
	"sync/atomic"

	"sekali/internal/storage/plog"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
)

// tierCopy is a partition's tierformat.KeyFile. It tells metadata that has lost a tier from a partition that has none.
type tierCopy struct {
	mu  sync.Mutex                     // of the file
	key atomic.Pointer[tierformat.Key] // nil: there is no file
}

// lostBy returns the copy if the metadata's key, which may be nil, is from before the tier had records.
func (c *tierCopy) lostBy(k *tierformat.Key) *tierformat.Key {
	if own := c.key.Load(); own != nil && (k == nil || (!k.Holds() && k.Seq < own.Seq)) {
		return own
	}
	return nil
}

// openWithCopy opens a log whose mark is right from its first use.
func (t *tiers) openWithCopy(p *part, o plog.Options) (*plog.Log, plog.Report, error) {
	if err := t.loadCopy(p); err != nil {
		return nil, plog.Report{}, err
	}
	t.tendCopy(p)
	return t.s.wal.open(p, o)
}

func (t *tiers) loadCopy(p *part) error {
	c, name := &p.tierCopy, path.Join(p.dir, tierformat.KeyFile)
	c.mu.Lock()
	defer c.mu.Unlock()

	b, err := vfs.ReadFile(t.s.c.FS, name)
	if errors.Is(err, iofs.ErrNotExist) {
		c.key.Store(nil)
		return nil
	} else if err != nil {
		return err
	}

	key, err := tierformat.DecodeKey(b)
	if err != nil || !key.Holds() { // the file still shows that there was a tier
		key = tierformat.Key{Seq: 1}
	}
	c.key.Store(&key)

	if c.lostBy(p.tier.Load()) != nil {
		t.s.c.notice(Notice{Kind: NoticeFault, TP: p.tp, Path: name, Text: "readers of old records wait",
			Err: tierformat.ErrKeyLost})
	}
	return nil
}

// saveCopy comes before each rise of the local start.
func (t *tiers) saveCopy(p *part) (err error) {
	c, fs := &p.tierCopy, t.s.c.FS
	c.mu.Lock()
	defer c.mu.Unlock()

	k, own := p.tier.Load(), c.key.Load()
	switch {
	case k == nil || c.lostBy(k) != nil:
		return nil
	case own == nil && !k.Holds(), own != nil && *own == *k: // the file is up to date
		return nil
	case k.Holds():
		err = vfs.WriteFileAtomic(fs, p.dir, tierformat.KeyFile, k.Encode())
	default:
		k, err = nil, vfs.IgnoreMissing(fs.Remove(path.Join(p.dir, tierformat.KeyFile)))
	}
	if err == nil {
		c.key.Store(k)
	}
	return err
}

// tendCopy is for a tier that has begun, ended or gone back while the local start stood still, as after a seed or a
// restore. A failure is left to the next call.
func (t *tiers) tendCopy(p *part) {
	k, own := p.tier.Load(), p.tierCopy.key.Load()
	if k == nil {
		return
	}

	begunOrEnded := k.Holds() != (own != nil)
	outdated := own != nil && (k.Seq < own.Seq || !own.Holds())
	if begunOrEnded || outdated {
		_ = t.saveCopy(p)
	}
}
