package tiering

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"

	"sekali/internal/backup"
	"sekali/internal/blob"
	"sekali/internal/clock"
	"sekali/internal/storage/store"
	"sekali/internal/tier"
	"sekali/internal/tier/tierformat"
	"sekali/internal/tier/tierstatus"
)

// sweepsPerDelay is how many sweeps run within sekali.tier.delete.delay.ms.
const sweepsPerDelay = 4

// gone adds up what a sweep has deleted of one backup or partition.
type gone struct {
	about       []any
	objects     int
	bytes       int64
	first, last int64 // the first offsets of its oldest and its newest segment, or -1
}

func (s *Service) sweepOnce() error {
	s.gone = map[string]*gone{}
	swept, err := s.core.Sweep(s.ctx, s.Settings().DeleteDelay)

	for _, name := range slices.Sorted(maps.Keys(s.gone)) {
		g := s.gone[name]
		if g.first >= 0 {
			g.about = append(g.about, "first_segment", g.first, "last_segment", g.last)
		}
		s.c.Log.Info("the sweep deleted dead objects", append(g.about, "objects", g.objects, "bytes", g.bytes)...)
	}

	if swept.Unknown > 0 {
		s.c.Log.Warn("the sweep keeps objects that the metadata does not explain", "objects", swept.Unknown)
	}
	if swept.Missing > 0 {
		s.c.Log.Error("the sweep misses objects that partitions need, and keeps their dead objects and the old backups",
			"objects", swept.Missing, "help", "sekali tier status")
	}
	if err != nil {
		return err
	}

	if last := s.swept.Load(); swept.Held != "" && (last == nil || last.Held != swept.Held) {
		s.c.Log.Warn("the sweep keeps dead objects", "reason", swept.Held)
	}
	s.swept.Store(&tierstatus.Sweep{TimeMs: s.c.Clock.Wall(), Held: swept.Held, Forked: swept.Forked})
	return nil
}

// noteRetained is tier.Config.Retained.
func (s *Service) noteRetained(id tierformat.ID, from, to int64) {
	if t := s.c.Store.Catalog().ByID[id.Topic]; t != nil {
		s.c.Log.Info("records deleted by retention", "topic", t.Name, "partition", id.Partition, "first_offset", from,
			"last_offset", to-1, "retention.ms", t.Config.RetainMs, "retention.bytes", t.Config.RetainBytes)
	}
}

// noteDeleted is tier.Config.Deleted.
func (s *Service) noteDeleted(o blob.Object) {
	n, ofPartition := tierformat.ParseName(o.Name)
	stamp, _, ofBackup := tierformat.ParseBackup(o.Name)
	_, shared := tierformat.ParsePart(o.Name)
	name, about := o.Name, []any{"name", o.Name}
	switch t := s.c.Store.Catalog().ByID[n.ID.Topic]; {
	case shared:
		name, about = tierformat.SharedPrefix, []any{"name", tierformat.SharedPrefix}
	case ofBackup:
		name, about = stamp.String(), []any{"backup", stamp.String()}
	case ofPartition && t != nil:
		name, about = n.ID.String(), []any{"topic", t.Name, "partition", n.ID.Partition}
	case ofPartition:
		name, about = n.ID.String(), []any{"deleted_topic", store.TopicID(n.ID.Topic).String(), "partition", n.ID.Partition}
	}

	if s.gone[name] == nil {
		s.gone[name] = &gone{about: about, first: -1}
	}
	g := s.gone[name]
	g.objects++
	g.bytes += o.Size
	if ofPartition && n.Suffix == tierformat.LogSuffix { // they come in the order of their offsets
		g.last = n.From
		if g.first < 0 {
			g.first = n.From
		}
	}
}

// sweepStatus leaves out a failure that is no longer this node's, or that the claim's state explains.
func (s *Service) sweepStatus() (out tierstatus.Sweep) {
	if !s.Controls() || !s.verified.Load() {
		return out
	}
	if last := s.swept.Load(); last != nil {
		out = *last
	}
	if err := s.sweep.lastError(); err != nil && !errors.Is(err, tier.ErrNotOwner) {
		out.Error = err.Error()
	}
	return out
}

// readBackup is tier.Config.ReadBackup.
func (s *Service) readBackup(ctx context.Context, bucket blob.Store, prefix string) error {
	from, err := backup.Location{Bucket: bucket, Prefix: prefix, Serial: clock.Simulated(s.c.Clock)}.Open(ctx)
	if err == nil {
		err = from.Files(ctx, func(string) bool { return true }, func(_ string, r io.Reader) error {
			_, err := io.Copy(io.Discard, r)
			return err
		})
	}
	if errors.Is(err, backup.ErrNone) || errors.Is(err, backup.ErrDamaged) {
		return errors.Join(tierformat.ErrDamaged, err)
	}
	return err
}
