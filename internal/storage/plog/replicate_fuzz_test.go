package plog

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"testing"

	"sekali/batch"
)

// reseal gives each whole batch of raw its right checksum and base offset, so that mutations reach what lies behind
// those checks.
func reseal(raw []byte, base int64) {
	const crcAt, covered = 17, 21
	for v, rest, err := batch.Next(raw); err == nil; v, rest, err = batch.Next(rest) {
		v.Stamp(base, v.LeaderEpoch())
		binary.BigEndian.PutUint32(v[crcAt:], crc32.Checksum(v[covered:], crc32.MakeTable(crc32.Castagnoli)))
		base = v.LastOffset() + 1
	}
}

// FuzzReplicate gives a follower any bytes. It stores all of them or none; what it has stored survives a power loss
// with the same producer state, and can be cut off again.
func FuzzReplicate(f *testing.F) {
	before := history{}.add(1, numbered(1, 0, 0, 2)).add(1, values(2, 0, 0, batch.AttrTransactional, "t"))
	all := before.add(1, numbered(1, 0, 2, 3)).withTransaction(2, 2, 1, false).grow(3, 2).withTransaction(3, 3, 0, true)
	f.Add(all.bytes(before.end()), false)
	f.Add(all.bytes(0), true)
	f.Add(all.bytes(before.end())[:100], false)
	f.Add(batch.AppendEmpty(nil, before.end(), 9, 2), true)
	f.Fuzz(func(t *testing.T, raw []byte, sealed bool) {
		if raw = slices.Clone(raw); sealed {
			reseal(raw, before.end())
		}
		r := newFollower(t, 3, before, smallSegments)
		r.commitAll()
		if err := r.log.Replicate(3, raw); err != nil {
			failsWith(t, err, ErrFollow)
			r.standsAt(before.end(), before.end(), before.end())
			before.matches(t, r.log)
			return
		}
		succeeds(t, r.sync())
		producers := listProducers(r.log.Producers)
		r.crash(crashAll)
		r.open(false)
		if got := listProducers(r.log.Producers); !slices.Equal(got, producers) {
			t.Fatalf("producers after a start\n%v\nbefore\n%v", got, producers)
		}
		r.lead(4)
		var tail Fetch
		_, err := r.log.ReadTail(4, before.end(), len(raw), &tail)
		if err != nil || !bytes.Equal(bytes.Join(tail.Parts, nil), raw) {
			t.Fatalf("%d of %d bytes are read back: %v", tail.Size, len(raw), err)
		}
		tail.Release()
		succeeds(t, r.log.Follow(5))
		succeeds(t, r.log.Truncate(5, before.end()))
		r.commitAll()
		before.matches(t, r.log)
		r.close()
	})
}
