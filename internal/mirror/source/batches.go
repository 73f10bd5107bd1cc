package source

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"sekali/batch"
)

// ErrCorrupt means that the next batch of a partition is damaged.
var ErrCorrupt = errors.New("damaged batch")

// Every format of a log entry begins with its offset and length, and has its magic in the same place.
const (
	lengthAt = 8
	frameLen = 12
	magicAt  = 16
)

// nextEntry splits off a batch or a message. entry is nil if b ends before it does.
func nextEntry(b []byte) (entry, rest []byte, err error) {
	if len(b) <= magicAt {
		return nil, b, nil
	}

	size := frameLen + int64(int32(binary.BigEndian.Uint32(b[lengthAt:])))
	switch {
	case size <= magicAt:
		return nil, b, batch.ErrCorrupt
	case size > int64(len(b)):
		return nil, b, nil
	}
	return b[:size:size], b[size:], nil
}

// take accepts the batches of a response from f.Next on, and copies them only if one must be converted. Kafka cuts the
// last one short. A damaged batch is an error once it comes first.
func (f *Fetched) take(data []byte) error {
	// Until a batch is converted, f.Batches is a part of data. Its capacity is cut, so that the first append copies it.
	for rest := data; ; {
		entry, tail, err := nextEntry(rest)
		var v batch.View
		if entry != nil {
			v, err = checked(entry)
		}
		switch {
		case err != nil && f.Last == nil:
			return fmt.Errorf("%w at offset %d: %w", ErrCorrupt, f.Next, err)
		case err != nil, entry == nil, f.Last != nil && v.BaseOffset() < f.Next:
			return nil
		}

		rest = tail
		if v.LastOffset() < f.Next {
			data = rest
			continue
		}

		if entry[magicAt] < 2 {
			f.Converted++
		}
		if size := len(f.Batches) + len(v); f.Converted == 0 {
			f.Batches = data[:size:size]
		} else {
			f.Batches = append(f.Batches, v...)
		}

		thinned := v.Count() <= v.LastOffsetDelta()
		lacksMarker := thinned && v.Attrs().Control()
		f.Gaps = f.Gaps || v.BaseOffset() > f.Next || lacksMarker
		f.Thinned = f.Thinned || thinned
		f.Last = f.Batches[len(f.Batches)-len(v):]
		f.Next = v.LastOffset() + 1
	}
}

// checked returns a log entry as an intact batch.
func checked(entry []byte) (v batch.View, err error) {
	if entry[magicAt] < 2 {
		v, err = convert(entry)
	} else {
		v, _, err = batch.Next(entry)
		if err == nil {
			_, err = v.Validate(batch.Limits{})
		}
	}
	if err == nil && (v.BaseOffset() < 0 || v.BaseOffset() >= math.MaxInt64-math.MaxInt32) {
		err = batch.ErrCorrupt
	}
	return v, err
}
