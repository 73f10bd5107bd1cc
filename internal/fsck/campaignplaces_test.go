package fsck

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"path"
	"slices"
	"strings"

	"sekali/batch"
	"sekali/internal/storage/store"
	"sekali/internal/storage/wal"
	"sekali/meta"
)

// stretch is a region of a file, by its name in docs/format.
type stretch struct {
	name     string
	from, to int
}

// fields cuts a stretch of a file into named fields of the given lengths, from a position on.
func fields(at int, named ...any) (out []stretch) {
	for i := 0; i+1 < len(named); i += 2 {
		n := named[i+1].(int)
		out = append(out, stretch{named[i].(string), at, at + n})
		at += n
	}
	return out
}

// regions are the places of a file that the campaign damages, derived from its format.
func regions(name string, b []byte) []stretch {
	return slices.DeleteFunc(laidRegions(name, b), func(r stretch) bool { return r.from >= r.to || r.to > len(b) })
}

func laidRegions(name string, b []byte) []stretch {
	if len(b) == 0 {
		return nil
	}
	base := path.Base(name)
	if _, kind, _, ok := segmentName(base); ok {
		base = kind
	}
	switch base {
	case ".log":
		return logRegions(b)
	case ".index":
		return entries(b, 8, "last offset", 4, "position", 4)
	case ".timeindex":
		return entries(b, 12, "timestamp", 8, "offset", 4)
	case ".txnindex":
		return entries(b, 34, "version", 2, "producer id", 8, "first offset", 8, "marker", 8, "stable offset", 8)
	case snapshotSuffix:
		return snapshotRegions(b)
	case meta.LogName:
		return metaRegions(b)
	case meta.SnapshotName:
		out := fields(0, "magic", 4, "version", 2, "zero", 2, "revision", 8, "count", 4, "first key", 20)
		return append(out, stretch{"middle", len(b) / 2, len(b)/2 + 16}, stretch{"checksum", len(b) - 4, len(b)})
	case wal.ControlFile:
		return controlRegions(b)
	case wal.RingFile:
		return ringRegions(b)
	case store.LockFile, reserveName:
		return []stretch{{"whole", 0, len(b)}}
	}
	if strings.HasPrefix(base, "sekali.coord-") || strings.HasPrefix(base, "sekali.group-") {
		out := fields(0, "magic", 4, "version", 2, "partition", 4, "offset", 8, "length", 4, "checksum", 4)
		return append(out, stretch{"content", 30, min(60, len(b))}, stretch{"tail", len(b) - 8, len(b)})
	}
	return textRegions(b)
}

// logRegions are the fields of the first, a middle and the last batch, what lies between two, and the end.
func logRegions(b []byte) (out []stretch) {
	var at []int
	for pos := 0; pos+batch.HeaderLen <= len(b); pos += 12 + int(binary.BigEndian.Uint32(b[pos+8:])) {
		at = append(at, pos)
	}
	for _, i := range slices.Compact([]int{0, len(at) / 2, len(at) - 1}) {
		pos, end := at[i], len(b)
		if i+1 < len(at) {
			end = at[i+1]
		}
		out = append(out, fields(pos, "base offset", 8, "length", 4, "leader epoch", 4, "magic", 1, "checksum", 4,
			"attributes", 2, "last offset delta", 4, "first timestamp", 8, "max timestamp", 8, "producer id", 8,
			"producer epoch", 2, "sequence", 4, "count", 4)...)
		out = append(out, stretch{"records", pos + batch.HeaderLen, end}, stretch{"batch", pos, end})
		if end < len(b) {
			out = append(out, stretch{"between batches", end - 8, end + 8})
		}
	}
	return append(out, stretch{"tail", len(b) - 8, len(b)})
}

// entries are the fields of the first, a middle and the last entry of a file of equal ones.
func entries(b []byte, size int, named ...any) (out []stretch) {
	n := len(b) / size
	for _, i := range slices.Compact([]int{0, n / 2, n - 1}) {
		out = append(append(out, fields(i*size, named...)...), stretch{"entry", i * size, (i + 1) * size})
	}
	return append(out, stretch{"tail", len(b) - size/2, len(b)})
}

func snapshotRegions(b []byte) []stretch {
	out := fields(0, "version", 2, "checksum", 4, "count", 4)
	n := int(binary.BigEndian.Uint32(b[6:]))
	if n > 0 {
		out = append(out, fields(10+46*(n-1), "producer id", 8, "epoch", 2, "sequence", 4, "last offset", 8, "delta", 4,
			"timestamp", 8, "coordinator epoch", 4, "open transaction", 8)...)
	}
	trailer := 10 + 46*n
	out = append(out, fields(trailer, "trailer magic", 6, "trailer version", 2, "trailer count", 4)...)
	return append(out, stretch{"trailer", trailer, len(b)}, stretch{"tail", len(b) - 4, len(b)})
}

func metaRegions(b []byte) []stretch {
	out := fields(0, "magic", 4, "version", 2, "zero", 2, "base", 8, "header checksum", 4)
	log, err := meta.DecodeLog("", b)
	if err != nil {
		panic(err)
	}
	var at []int
	for pos := 20; pos < int(log.End); pos += 12 + int(binary.BigEndian.Uint32(b[pos+4:])) {
		at = append(at, pos)
	}
	for _, i := range slices.Compact([]int{0, len(at) / 2, len(at) - 1}) {
		end := int(log.End)
		if i+1 < len(at) {
			end = at[i+1]
		}
		which := "record "
		if i+1 == len(at) {
			which = "last record "
		}
		f := fields(at[i], which+"magic", 2, which+"version", 1, which+"zero", 1, which+"length", 4, which+"checksum", 4,
			which+"revision", 8, which+"operations", 4, which+"key length", 2, which+"key", 3)
		out = append(append(out, f...), stretch{which + "whole", at[i], end})
	}
	return append(out, stretch{"tail", int(log.End) - 2, int(log.End)})
}

// textRegions are the words of a file of lines, and whole lines.
func textRegions(b []byte) (out []stretch) {
	pos := 0
	for i, line := range bytes.SplitAfter(b, []byte("\n")) {
		at := pos
		for k, word := range bytes.Fields(line) {
			from := pos + bytes.Index(b[pos:], word)
			out = append(out, stretch{fmt.Sprintf("line %d word %d", min(i, 2)+1, k+1), from, from + len(word)})
			pos = from + len(word)
		}
		if len(line) > 0 {
			out = append(out, stretch{fmt.Sprintf("line %d", min(i, 2)+1), at, at + len(line)})
		}
		pos = at + len(line)
	}
	return out
}

// Kinds of damage.
const (
	damageFlip   = "flipped"
	damageZero   = "zeroed"
	damageCut    = "cut"
	damageSwap   = "swapped"
	damageRemove = "removed"
)

var damageKinds = []string{damageFlip, damageZero, damageCut, damageSwap, damageRemove}

// hurt damages one region of a file: a bit of it flipped, all of it zeroed, the file cut where it begins, its bytes
// exchanged with those of another region of that name, or taken out. nil: that changes nothing.
func hurt(kind string, was []byte, r stretch, all []stretch, seed int) []byte {
	b := slices.Clone(was)
	switch kind {
	case damageFlip:
		bit := seed * 7919 % (8 * (r.to - r.from))
		b[r.from+bit/8] ^= 1 << (bit % 8)
	case damageZero:
		clear(b[r.from:r.to])
	case damageCut:
		b = b[:r.from]
	case damageRemove:
		b = slices.Delete(b, r.from, r.to)
	case damageSwap:
		for _, o := range all {
			if o.name == r.name && o.from != r.from && !bytes.Equal(was[o.from:o.to], was[r.from:r.to]) {
				lo, hi := r, o
				if o.from < r.from {
					lo, hi = o, r
				}
				if lo.to > hi.from {
					continue
				}
				return slices.Concat(was[:lo.from], was[hi.from:hi.to], was[lo.to:hi.from], was[lo.from:lo.to], was[hi.to:])
			}
		}
		return nil
	}
	if bytes.Equal(b, was) {
		return nil
	}
	return b
}
