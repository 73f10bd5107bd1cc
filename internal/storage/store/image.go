package store

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"sekali/internal/storage/plog"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

// ErrImaged: an image of the directory is held. A second one has to wait; so has the end of the deletion of a topic
// that is in it (REQUEST_TIMED_OUT): the topic is not shown any more, and housekeeping brings the deletion to its end.
var ErrImaged = errors.New("store: the data directory is being copied")

// ManifestsDir holds the manifests of tiered partitions in a backup, and in a restored directory until it has claimed
// the bucket, where they may have been deleted. Its files have the names of their objects.
const ManifestsDir = "sekali.manifests"

// Image is the data directory as the death of the process at one moment would have left it, to be copied while the
// store goes on. Its owner is who called Store.Image; one goroutine uses it.
//
// Why that is consistent: all logs stand still together while their ends are read (plog.Images), so of two appends of
// which one followed from the other the copy never holds the second alone: no marker without its decision, no decision
// without the registrations and data that were answered before it, no group offsets without their transaction. A start
// settles what was under way then as it does after any crash. The metadata is read a little later, while
// administrative changes wait: topics are those of the logs, and the counter of producer ids lies at or above what had
// been given out. Bytes below an end never change, so all the copying happens beside the writers; retention and
// compaction leave what the image needs.
type Image struct {
	s     *Store
	parts []*part
	logs  []*plog.Image // nil once copied
	tiers []plog.Tier   // of those logs
	size  int64
	state *meta.State
	rev   meta.Rev
}

// Image takes an image. A partition that is offline is an *OfflineError: a copy without it would not hold what was
// acknowledged. Other errors: ErrImaged, ErrClosed. Close ends it.
func (s *Store) Image() (*Image, error) {
	if s.cl != nil {
		return nil, &clusterNodeError{s.c.Dir, "the logs of one node are no consistent copy of the cluster's data"}
	}
	s.admin.Lock()
	defer s.admin.Unlock()
	if s.closing.Load() {
		return nil, ErrClosed
	}
	if !s.imaged.CompareAndSwap(false, true) {
		return nil, ErrImaged
	}
	m := &Image{s: s}
	if err := m.take(); err != nil {
		m.Close()
		return nil, err
	}
	return m, nil
}

// take is called with Store.admin held.
func (m *Image) take() (err error) {
	m.s.parts(func(p *part) { m.parts = append(m.parts, p) })
	slices.SortFunc(m.parts, comparePlaces)
	logs := make([]*plog.Log, len(m.parts))
	for i, p := range m.parts {
		if logs[i] = p.log.Load(); logs[i] == nil || logs[i].Err() != nil { // it may be there again when faultOf looks
			return &OfflineError{TP: p.tp, Err: m.s.faultOf(p)}
		}
		if plog.Tiered(logs[i]).Mark().LostSeq > 0 { // the copy would pass for whole without its old records
			return fmt.Errorf("store: %s: %w", p.tp, tierformat.ErrKeyLost)
		}
	}
	if m.logs, err = plog.Images(logs); err != nil {
		return err
	}
	for i, p := range m.parts {
		p.imaged.Store(true)
		m.tiers = append(m.tiers, plog.Tiered(logs[i]))
		m.tiers[i].Shorten(m.logs[i])
		m.size += m.logs[i].Size() + logs[i].IDState().RunBytes
	}
	m.state, m.rev, err = m.s.c.Meta.Snapshot(context.Background())
	if err != nil {
		return fmt.Errorf("store: metadata: %w", err)
	}
	return nil
}

// OmitWindows applies plog.Tier.OmitWindow to each log, for a backup into the tier's bucket. It is called before Files.
func (m *Image) OmitWindows() {
	for i, l := range m.logs {
		m.size -= l.Size()
		m.tiers[i].OmitWindow(l)
		m.size += l.Size()
	}
}

// Close lets the store go on as before. It may be called at any time, also twice.
func (m *Image) Close() {
	for i := range m.logs {
		m.release(i)
	}
	if m.s != nil {
		m.s.imaged.Store(false)
		m.s = nil
	}
}

func (m *Image) release(i int) {
	if m.logs[i] != nil {
		m.logs[i].Release()
		m.logs[i] = nil
		m.parts[i].imaged.Store(false)
	}
}

// Size is about how many bytes Files puts: those of the segments, and of the runs of message ids.
func (m *Image) Size() int64 { return m.size }

// Metadata returns the metadata of the copy.
func (m *Image) Metadata() *meta.State { return m.state }

// Files calls put for every file of the copy, whose names are relative to the data directory, partitions first. It is
// called once. What it puts is a whole data directory once all of it is durable; after an error it is none.
func (m *Image) Files(put plog.PutFile) error {
	into := m.s.Collect(put)
	for i, p := range m.parts {
		l := m.logs[i]
		err := into.Partition(p.tp, func(put plog.PutFile) (Marks, error) {
			recovery, err := l.Files(put)
			return Marks{Start: l.Start, End: l.End, Recovery: recovery, FirstDirty: l.FirstDirty}, err
		})
		if err != nil {
			return fmt.Errorf("store: copying %s: %w", p.tp, err)
		}
		m.release(i)
	}
	features, err := m.s.Features()
	if err != nil {
		return err
	}
	return into.Finish(m.state, m.rev, features)
}
