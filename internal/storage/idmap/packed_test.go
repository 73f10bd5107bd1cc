package idmap

import (
	"slices"
	"testing"
)

func TestAChunkKeepsAnyOffsets(t *testing.T) {
	const far = 1 << 40
	for _, c := range []struct {
		offsets      []int64
		narrow, wide bool
	}{
		{offsets: []int64{far, far + 1, far + 2}},
		{offsets: []int64{0, 1, 2 + 32767, 3}, narrow: true},
		{offsets: []int64{far, far + 1 - 32768}, narrow: true},
		{offsets: []int64{0, 1, 2 + 32768, 3}, wide: true},
		{offsets: []int64{far, far + 5, far + 2 - 32769, 0, 1<<63 - 1, far + 5}, wide: true},
	} {
		var in chunk
		var got []int64
		for _, offset := range c.offsets {
			in.add(Entry{Offset: offset})
		}
		for i := range c.offsets {
			got = append(got, in.offset(i))
		}
		if !slices.Equal(got, c.offsets) || (in.gaps != nil) != c.narrow || (in.wideGaps != nil) != c.wide {
			t.Errorf("%v came back as %v, with the gaps %v and %v", c.offsets, got, in.gaps, in.wideGaps)
		}
	}
}

// The chunk numbers skip ahead to just below each limit, as if the table were that large.
func TestTheIndexWidensWithTheTable(t *testing.T) {
	const step = 20 * chunkLen
	table, all := new(Table), []ID(nil)
	for round, limit := range []int{1 << 11, 1 << 15, 1 << 19} {
		table.chunks = append(table.chunks, make([]*chunk, limit-10-len(table.chunks))...)
		numbers := make([]int, step)
		for i := range numbers {
			numbers[i] = len(all) + i
		}
		ids := idsOf(numbers...)
		table.Add(ids, int64(len(all)), Stamp{})
		all = append(all, ids...)
		found := 0
		table.Find(all, func(i int, h Hit) {
			if found++; h.Offset != int64(i) || h.Content != uint64(i) {
				t.Fatalf("id %d: %+v", i, h)
			}
		})
		if first, last := table.shards[0].width, table.shards[shardCount-1].width; found != len(all) ||
			first != widthMin+round+1 || last != first {
			t.Fatalf("found %d of %d ids, in words of %d and %d bytes", found, len(all), first, last)
		}
	}
	table.Shrink(0, nil)
	wantEmptyIndex(t, table)
}

func wantEmptyIndex(t *testing.T, table *Table) {
	t.Helper()
	for i := range table.shards {
		s := &table.shards[i]
		for b := 0; b < len(s.bytes); b += s.stride {
			if counts := s.control(b).counts(); counts != 0 || s.n != 0 {
				t.Fatalf("shard %d has %d slots, and a bucket with the counts %#x", i, s.n, counts)
			}
		}
	}
}

// The index keeps only some bits of a hash. Ids that share them all overflow their bucket, the last one too.
func TestIDsWithOneKeyStayApart(t *testing.T) {
	for _, key := range []uint64{0, 1<<19 - 1} {
		table, ids := new(Table), make([]ID, 500)
		for i := range ids {
			hash := key<<45 | uint64(i)*shardCount
			d := Digest{secret[0] ^ 1, secret[1] ^ hash}
			ids[i] = ID{Digest: d, Delta: int32(i), hash: d.hash()}
		}
		table.Add(ids[:400], 0, Stamp{})
		table.Shrink(300, nil)
		var got, want []int64
		table.Find(ids, func(i int, h Hit) { got = append(got, int64(i), h.Offset) })
		for i := int64(100); i < 400; i++ {
			want = append(want, i, i)
		}
		if !slices.Equal(got, want) || table.shards[0].n != 300 {
			t.Errorf("key %#x: %d ids in the shard; found %v", key, table.shards[0].n, got)
		}
		table.Shrink(0, nil)
		wantEmptyIndex(t, table)
	}
}

func TestCopiesAreFoundByAscendingOffset(t *testing.T) {
	table := new(Table)
	for pid := range int64(30) {
		table.AddPending(idsOf(1), pid, Producer{PID: pid})
	}
	table.Abort(0)
	table.Commit(1, 30, Stamp{})
	var got []int64
	table.Find(idsOf(1), func(_ int, h Hit) { got = append(got, h.Offset) })
	if len(got) != 29 || !slices.IsSorted(got) {
		t.Errorf("found %v", got)
	}
}
