package fsck

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"sekali/batch"
	"sekali/internal/storage/store"
	"sekali/internal/storage/wal"
	"sekali/internal/vfs"
)

// control shows wal.ControlFile without the salt, which no client may learn.
func (d *dumper) control(b []byte) error {
	c, err := wal.DecodeControl(b)
	if err != nil {
		return d.damage(0, "neither copy of its record can be decoded")
	}

	err = d.line(field{"ring_bytes", c.Size}, field{"first_round", c.Tail})
	for _, key := range slices.SortedFunc(maps.Keys(c.Voids), func(a, b wal.Key) int {
		return strings.Compare(fmt.Sprint(a), fmt.Sprint(b))
	}) {
		err = errors.Join(err, d.line(field{"topic_id", store.TopicID(key.Topic).String()},
			field{"partition", key.Partition}, field{"void_below_round", c.Voids[key]}))
	}
	return err
}

// ring shows the entries that the next start would replay; with records, their batches and records too.
func (d *dumper) ring() error {
	dir := path.Dir(d.name)
	r, err := wal.Open(d.fs, dir)
	if err != nil {
		return fmt.Errorf("%s can only be read with the %s beside it: %w", d.name, wal.ControlFile, err)
	}
	locate, err := store.LocateWAL(d.fs, dir)
	if err != nil {
		return err
	}

	rep, err := r.Scan(func(e wal.Entry) error {
		segment, _ := locate(e.Key) // empty for a deleted partition
		if segment != "" {
			segment = wal.SegmentPath(path.Base(segment), e.Base)
		}
		err := d.line(field{"round", e.Seq}, field{"position", e.At}, field{"size", len(e.Data)},
			field{"topic_id", store.TopicID(e.Topic).String()}, field{"partition", e.Partition}, field{"segment", segment},
			field{"segment_position", e.Pos}, field{"end_offset", e.End}, field{"valid", e.Data != nil})
		if err != nil || !d.records {
			return err
		}
		return d.entryBatches(e, path.Join(dir, segment))
	})

	switch {
	case err != nil:
	case len(rep.Damage) > 0:
		return d.damage(rep.Damage[0].Pos, rep.Damage[0].String())
	case rep.Lacks > 0:
		return d.damage(r.Size+wal.BlockBytes-rep.Lacks, fmt.Sprintf("the file lacks its last %d bytes", rep.Lacks))
	case rep.Torn != nil:
		return d.line(field{"round", rep.Torn.Seq}, field{"position", rep.Torn.Pos}, field{"torn", true})
	}
	return err
}

// entryBatches shows the batches of an entry as those of its segment file.
func (d *dumper) entryBatches(e wal.Entry, segment string) error {
	of := *d
	of.name = segment
	for rest := e.Data; len(rest) > 0; {
		pos := int64(len(e.Data) - len(rest))
		v, next, err := batch.Next(rest)
		if err == nil {
			_, err = v.Validate(batch.Limits{Stored: true})
		}
		if err != nil {
			return d.damage(e.At+pos, err.Error())
		}

		if err := errors.Join(d.header(e.Pos+pos, v, int64(len(v)), true), of.batchRecords(v)); err != nil {
			return err
		}
		rest = next
	}
	return nil
}

// replayed returns a file as the next start will have replayed it. Without a write-ahead log that can be read, that is
// the file as it is.
func (d *dumper) replayed() (vfs.FS, string) {
	name, err := filepath.Abs(d.name)
	if err != nil || d.dataDir == "" {
		return d.fs, d.name
	}

	if r, _ := store.OpenWAL(d.fs, d.dataDir); r != nil {
		if locate, err := store.LocateWAL(d.fs, d.dataDir); err == nil {
			_, _, _ = r.Vet(locate) // Overlay meets the same error
			if view, _, err := r.Overlay(locate); err == nil {
				return view, name
			}
		}
	}
	return d.fs, d.name
}
