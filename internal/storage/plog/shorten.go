package plog

import (
	"bytes"
	"encoding/json"

	"sekali/internal/tier/tierformat"
)

// tierImage is what the tier could stand in for when an image was taken.
type tierImage struct {
	uploaded      int64 // the tier has the records below it, and they are stable
	dispensable   int64 // the records below it are also outside the window of message ids
	indexInterval int

	window *tierformat.Window // what OmitWindow has left out
}

// image is called under Log.mu.
func (t Tier) image() tierImage {
	l, m := t.l, t.Mark()
	if !l.cfg.Tier.On || !m.Holds() {
		return tierImage{}
	}

	uploaded := min(m.End, l.lim.stable.Load())
	return tierImage{uploaded: uploaded, dispensable: l.belowIDs(uploaded), indexInterval: l.cfg.IndexInterval}
}

// Shorten leaves the segments out of an image of this log that the tier has, and that a start of the copy would not
// miss: those that local retention could delete. It is called before Size and Files.
func (t Tier) Shorten(m *Image) { m.dropBelow(m.tier.dispensable) }

// OmitWindow is Shorten that also leaves out the uploaded segments within the window of message ids. The copy would
// forget their ids, so Files adds a note of what a restore must download before the first start.
func (t Tier) OmitWindow(m *Image) {
	t.Shorten(m)
	start := m.Start
	if start < t.l.holes.Load() { // segments that compaction has left need files that the tier lacks
		return
	}

	m.dropBelow(m.tier.uploaded)
	if m.Start > start {
		m.tier.window = &tierformat.Window{Start: start, IndexInterval: m.tier.indexInterval}
	}
}

// dropBelow leaves out the segments below an offset, as far as the copy need not replay them.
func (m *Image) dropBelow(offset int64) {
	snapshots := m.snapshots()
	if len(snapshots) == 0 {
		return
	}

	limit, n := min(offset, snapshots[len(snapshots)-1]), 0
	for n+1 < len(m.segs) && m.segs[n+1].ID().Base <= limit {
		n++
	}
	if n > 0 {
		m.done(n)
		m.segs, m.copied = m.segs[n:], 0
		m.Start = max(m.Start, m.segs[0].ID().Base)
	}
}

// restoredStart is the log start of the copy once its window is downloaded.
func (m *Image) restoredStart() int64 {
	if w := m.tier.window; w != nil {
		return w.Start
	}
	return m.Start
}

// putWindow puts the note of what OmitWindow has left out, if there is any.
func (t tierImage) putWindow(put PutFile) error {
	if t.window == nil {
		return nil
	}

	b, err := json.Marshal(t.window)
	if err != nil {
		return err
	}
	return put(tierformat.WindowFile, int64(len(b)), bytes.NewReader(b))
}
