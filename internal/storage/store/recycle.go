package store

import (
	"cmp"
	"crypto/rand"
	"errors"
	"slices"

	"sekali/internal/feature"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/recycle"
	"sekali/internal/storage/wal"
	"sekali/segment"
)

// newSpares returns nil unless every flush of a log is one of its own file, which records the length of a recycled one.
// Replicas do without: their files are also read and patched while the log is closed.
func newSpares(s *Store) *recycle.Pool {
	c := &s.c
	if !c.Recycle || c.Written || c.SyncFS || s.cl != nil {
		return nil
	}
	return &recycle.Pool{
		FS: c.FS, Clock: c.Clock, Rand: cmp.Or(c.Rand, rand.Reader),
		Begin: func() error { return s.UseFeature(feature.Recycled) },
	}
}

// settled is locate for a replay, which must not meet the old batches of a recycled file.
func settled(s *Store, locate wal.Locate) wal.Locate {
	return func(k wal.Key) (string, error) {
		dir, err := locate(k)
		if err == nil && dir != "" {
			_, err = s.load.Spares.Settle(s.c.FS, dir)
		}
		return dir, err
	}
}

var errTorn = errors.New("the last appends to a recycled file lack their checksum")

// openSettled is plog.Open for a directory that may hold recycled files, whatever the settings and the features say. It
// reports what was cut from those, unless the write-ahead log has brought it back.
func openSettled(s *Store, o plog.Options) (*plog.Log, plog.Report, error) {
	torn, err := s.load.Spares.Settle(o.FS, o.Dir)
	if err != nil {
		return nil, plog.Report{}, err
	}

	l, report, err := plog.Open(o)
	if err != nil {
		return nil, report, err
	}

	for _, t := range torn {
		lacks, kept, err := t.Resolve(o.FS, l.Offsets().End)
		s.report(t.Path, err)
		if lacks == 0 {
			continue
		}
		c := segment.Cut{Bytes: lacks, Copy: kept, Torn: true, Reason: errTorn}
		report.Cut.Bytes += c.Bytes
		if o.Events != nil {
			o.Events.Cut(c)
		}
	}
	return l, report, nil
}

// endRecycling lets older programs open a directory whose logs are closed.
func endRecycling(c *Config) error {
	names, _ := Features(c.FS, c.Dir) // a list that cannot be read stays, and keeps them out
	if !slices.Contains(names, feature.Recycled) {
		return nil
	}
	if err := recycle.SettleAll(c.FS, c.Dir); err != nil {
		return err
	}
	return WriteFeatures(c.FS, c.Dir, withoutFeatures(names, feature.Recycled)...)
}
