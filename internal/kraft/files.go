package kraft

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"sekali/batch"
	"sekali/internal/vfs"
)

// Records that bracket a metadata transaction (KIP-868).
const (
	beginRecord = 23
	endRecord   = 24
	abortRecord = 25
)

// nextBatch returns the batch at the start of b if it is whole and its checksum is right.
func nextBatch(b []byte) (v batch.View, rest []byte, ok bool) {
	v, rest, err := batch.Next(b)
	if err == nil {
		_, err = v.Validate(batch.Limits{})
	}
	return v, rest, err == nil
}

// readSnapshot applies a snapshot. Kafka gives it its name when it is complete, so none of it may be missing.
func (k *Metadata) readSnapshot(fs vfs.FS, name string) error {
	all, err := vfs.ReadFile(fs, name)
	if err != nil {
		return fmt.Errorf("store: %w", err)
	}

	batches := 0
	var header, footer bool
	for rest := all; len(rest) > 0; batches++ {
		v, next, ok := nextBatch(rest)
		if !ok {
			return fmt.Errorf("%w: %s is damaged at position %d", errKraft, name, len(all)-len(rest))
		}
		if batches == 0 {
			header = v.Attrs().Control()
		} else {
			footer = v.Attrs().Control()
		}
		if err := k.apply(name, v); err != nil {
			return err
		}
		rest = next
	}

	unfinished := header && !footer
	if batches == 0 || unfinished {
		return fmt.Errorf("%w: %s is cut short", errKraft, name)
	}
	return nil
}

// readLog applies what a segment holds after the snapshot. Damage ends a segment, and the next one then shows whether
// records are missing. The last one may end in a torn write, but no whole batch may follow that.
func (k *Metadata) readLog(fs vfs.FS, name string, last bool) error {
	all, err := vfs.ReadFile(fs, name)
	if err != nil {
		return fmt.Errorf("store: %w", err)
	}

	k.next = max(k.next, k.from)
	if base, err := strconv.ParseInt(strings.TrimSuffix(path.Base(name), ".log"), 10, 64); err == nil && base > k.next {
		return k.missing(name, base)
	}

	for rest := all; len(rest) > 0; {
		v, next, ok := nextBatch(rest)
		switch {
		case !ok && last && holdsBatch(rest[1:]):
			return fmt.Errorf("%w: %s is damaged at position %d", errKraft, name, len(all)-len(rest))
		case !ok:
			return nil
		case v.BaseOffset() > k.next:
			return k.missing(name, v.BaseOffset())
		case v.BaseOffset() >= k.from:
			if err := k.apply(name, v); err != nil {
				return err
			}
		}
		k.next = max(k.next, v.LastOffset()+1)
		rest = next
	}
	return nil
}

func (k *Metadata) missing(name string, until int64) error {
	return fmt.Errorf("%w: %s: offsets %d to %d before it are missing or damaged", errKraft, name, k.next, until-1)
}

// holdsBatch reports whether a whole batch begins anywhere in b.
func holdsBatch(b []byte) bool {
	const posMagic, magic = 16, 2
	for ; len(b) >= batch.HeaderLen; b = b[1:] {
		if b[posMagic] != magic {
			continue
		}
		if _, _, ok := nextBatch(b); ok {
			return true
		}
	}
	return false
}

func (k *Metadata) apply(name string, v batch.View) error {
	if v.Attrs().Control() {
		return nil
	}
	if err := v.Records(func(r batch.Record) error { return k.record(r.Value) }); err != nil {
		return fmt.Errorf("%s, offset %d: %w", name, v.BaseOffset(), err)
	}
	return nil
}

// transaction holds the records of a metadata transaction back until it ends. It reports whether it took the record.
func (k *Metadata) transaction(kind uint64, record []byte) (handled bool, err error) {
	switch {
	case kind == beginRecord:
		k.pending = [][]byte{}
	case kind == abortRecord:
		k.pending = nil
	case kind == endRecord:
		records := k.pending
		k.pending = nil
		for _, r := range records {
			if err := k.record(r); err != nil {
				return true, err
			}
		}
	case k.pending != nil:
		k.pending = append(k.pending, slices.Clone(record))
	default:
		return false, nil
	}
	return true, nil
}
