package plog

import (
	"sync/atomic"

	"sekali/internal/storage/idmap"
	"sekali/internal/storage/idrun"
)

// idRebuild is the offsets that a table is being rebuilt from, and how far that is.
type idRebuild struct{ from, at, to atomic.Int64 }

func (r *idRebuild) progress() float64 {
	from, at, to := r.from.Load(), r.at.Load(), r.to.Load()
	if at <= from || to <= from {
		return 0
	}
	return min(float64(at-from)/float64(to-from), 1)
}

// IDState returns what metrics and findings show of the log's message ids: zero if it has no window. It takes no lock.
func (l *Log) IDState() idmap.State {
	d := l.ids.state.Load()
	if d == nil {
		return idmap.State{}
	}

	s := idmap.State{
		PageReads:   l.ids.dir.PageReads(),
		MemoryBytes: d.held.Load() * idmap.BytesPerID,
		Loading:     !d.serves() && l.down.Load() == nil,
		Damaged:     d.runs.damage() != nil,
		Incomplete:  d.incomplete(),
		Stalled:     l.ids.stalled.Load(),
	}

	for _, run := range d.runs.Peek().Runs() {
		s.Runs++
		s.RunBytes += idrun.Bytes(run.Info())
		s.FilterBytes += idrun.FilterBytes(run.Info())
	}

	if r := l.ids.rebuild.Load(); r != nil {
		s.Rebuilding, s.Progress = true, r.progress()
	}
	if r := l.ids.rejections.Load(); r != nil {
		now := l.o.Clock.Mono()
		s.Rejects, s.RejectsFor, s.RejectedAgo = r.reason, now-r.first, now-r.latest
	}
	return s
}

// notifyOfRebuild tells the watcher if the table needs a rebuild, so that another replica can lead meanwhile.
func (l *Log) notifyOfRebuild() {
	if l.rep != nil && l.IDState().NeedsRebuild() {
		l.rep.notify(Damaged)
	}
}
