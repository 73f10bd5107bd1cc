package store

import (
	"errors"
	"fmt"
	"io"
	"path"
	"sync/atomic"

	"sekali/internal/base/shell"
	"sekali/internal/feature"
	"sekali/internal/storage/kept"
	"sekali/internal/storage/plog"
)

// RemoteDir is the default bucket of a single node, at the top of its data directory.
const RemoteDir = "sekali.remote"

// tiers shows each log the key of its tier, in step with the catalog: a node that learns of its election knows every
// upload before it.
type tiers struct {
	s            *Store
	seen, listed atomic.Bool // feature.Tiering is needed; it is in the features of the directory
	unattended   atomic.Bool // the node runs without tiered storage
}

// use lists the feature, before a topic is tiered.
func (t *tiers) use() error {
	if t.listed.Load() {
		return nil
	}
	err := t.s.UseFeature(feature.Tiering)
	t.listed.Store(err == nil)
	return err
}

// notice lists the feature where another node has tiered a topic, and tends the copies of the keys.
func (t *tiers) notice() error {
	if !t.seen.Load() {
		return nil
	}
	for _, topic := range t.s.cat.Load().ByID {
		for _, p := range topic.parts {
			if l := p.log.Load(); l != nil && l.Err() == nil {
				t.tendCopy(p)
			}
		}
	}
	return t.use()
}

// RestartAtTier replaces a replica that does not continue its tier by an empty log at the tier end (B12). It is for a
// node that is elected and does not lead yet.
func RestartAtTier(s *Store, tp TP) error {
	p, err := s.copyOf(tp)
	if err != nil {
		return err
	}

	end := p.tierMark().End
	s.tiers.tellRestart(p, end)
	return s.Seed(tp, func(put plog.PutFile) (Marks, error) {
		return Marks{Start: end, End: end, Recovery: end}, s.tiers.putEmpty(end, put)
	})
}

// KeepUnverified sets aside the records below an offset that a replica has in common with its tier.
func KeepUnverified(s *Store, tp TP, below int64) (kept.Records, error) {
	p, err := s.copyOf(tp)
	if err != nil {
		return kept.Records{}, err
	}

	if p.tierMark().End > 0 {
		err = s.wal.complete(p)
	}
	if err != nil && !errors.Is(err, errNoDirectory) {
		return kept.Records{}, err
	}
	return s.tiers.keep(p, p.log.Load(), below)
}

// keep sets aside the local records that the tier has too, up to below. It goes by the files, so l may be nil.
func (t *tiers) keep(p *part, l *plog.Log, below int64) (kept.Records, error) {
	mark := p.tierMark()
	from := mark.Start
	if l != nil {
		from = max(from, l.Offsets().Start)
	}
	return kept.SaveUnverified(t.s.c.FS, p.dir, from, min(below, mark.End), t.s.MayGrow)
}

// tellRestart comes before the restart, so that a crash cannot hide one.
func (t *tiers) tellRestart(p *part, end int64) {
	t.s.c.notice(Notice{Kind: NoticeRestarted, TP: p.tp, Path: p.dir, Text: fmt.Sprintf("the log does not continue the "+
		"bucket, and restarts empty at offset %d: later records are lost, a message id that is sent again is stored "+
		"again, and running idempotent producers must be restarted", end)})
}

func (t *tiers) putEmpty(end int64, put plog.PutFile) error {
	next, err := t.s.nextPID()
	if err != nil {
		return err
	}
	return plog.EmptyImage(end, next, put)
}

// open opens the log of a single node so that it continues its tier, which a repair may have prevented.
func (t *tiers) open(p *part, c TopicConfig, clean bool) (*plog.Log, plog.Report, error) {
	l, report, err := t.s.openWith(p, c, clean)
	if err == nil && t.s.cl == nil && plog.Tiered(l).Contradicts() {
		return nil, report, errors.Join(fmt.Errorf("%w: %s has other records below offset %d than the bucket, as a "+
			"replica that was out of sync may; move it out of the data directory, keep it, and run: sekali check --repair %s",
			ErrIdentity, p.dir, p.tierMark().End, shell.Word(t.s.c.Dir)), t.s.wal.void(p, l), l.Close())
	}

	if err != nil || !plog.Tiered(l).Diverged() {
		return l, report, err
	}
	if err := t.restart(p, l); err != nil {
		return nil, report, fmt.Errorf("store: partition %s: %w", p.tp, err)
	}
	return t.s.openWith(p, c, false)
}

// restart is RestartAtTier for a single node, whose log l was just opened. It closes l, and leaves the files as
// retention would if it were interrupted, for the next open to finish.
func (t *tiers) restart(p *part, l *plog.Log) error {
	s, end := t.s, p.tierMark().End
	buffer := make([]byte, seedBufferBytes)

	t.tellRestart(p, end)
	if err := errors.Join(s.wal.void(p, l), l.Close()); err != nil {
		return err
	}
	if _, err := t.keep(p, l, end); err != nil { // the bucket cannot be read yet
		return fmt.Errorf("setting aside the records below the tier end: %w", err)
	}

	err := t.putEmpty(end, func(name string, size int64, content io.Reader) error {
		return s.receive(path.Join(p.dir, name), size, content, buffer)
	})
	if err == nil {
		err = s.c.FS.SyncDir(p.dir)
	}
	if err == nil {
		err = p.persist(plog.MarkStart, end)
	}
	if err == nil { // last: with the old start, a crash would leave a log that ends below its recovery point
		err = p.persist(plog.MarkRecovery, end)
	}
	return err
}
