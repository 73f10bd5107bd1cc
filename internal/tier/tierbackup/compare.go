package tierbackup

import (
	"bufio"
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"sort"

	"sekali/batch"
	"sekali/internal/tier/tierformat"
	"sekali/segment"
)

// Print identifies a batch. The zero value stands for none.
type Print struct {
	base, last int64
	crc        uint32
}

// PrintOf needs only the header of a batch.
func PrintOf(v batch.View) Print { return Print{v.BaseOffset(), v.LastOffset(), v.CRC()} }

// prints returns the first batch that ends at or above an offset.
type prints func(offset int64) (Print, error)

// comparison finds where one partition of a claimant parts from what the bucket has. Leader epochs cannot tell, since
// two starts of the same directory both begin the next one.
type comparison struct {
	*Survey
	id      tierformat.ID
	log     Log
	own     tierformat.Manifest // without objects if it cannot be read
	patient func() bool
}

// firstOther returns the offset below next from which the claimant has other records than m, or next. Histories that
// have parted never meet again, so a few batches tell. Those that cannot be compared count as different.
func (c comparison) firstOther(ctx context.Context, m tierformat.Manifest, theirs prints, next int64) int64 {
	differs := func(offset int64) bool {
		at := m.Overlap(offset, offset+1)
		mine := c.own.Overlap(offset, offset+1)
		if len(at) > 0 && len(mine) > 0 && at[0].Log(c.id) == mine[0].Log(c.id) {
			return false
		}

		ours := c.log.PrintAt
		if offset < c.log.Start || offset >= c.log.End {
			if offset < c.own.Start || offset >= c.own.End {
				return false // the claimant has deleted it, or will find it in the bucket
			}
			ours = c.uploaded(ctx, c.own)
		}

		if !c.patient() {
			return true
		}
		a, errOurs := ours(offset)
		b, errTheirs := theirs(offset)
		return errOurs != nil || errTheirs != nil || a != b
	}

	if next <= m.Start || !differs(next-1) {
		return next
	}
	return m.Start + int64(sort.Search(int(next-1-m.Start), func(i int) bool { return differs(m.Start + int64(i)) }))
}

// uploaded reads the objects of a manifest.
func (c comparison) uploaded(ctx context.Context, m tierformat.Manifest) prints {
	return func(offset int64) (Print, error) {
		at := m.Overlap(offset, offset+1)
		if len(at) == 0 {
			return Print{}, tierformat.ErrDamaged
		}

		x, err := tierformat.LoadIndex(ctx, c.bucket, c.id, at[0])
		i := slices.IndexFunc(x.Chunks, func(chunk tierformat.Chunk) bool { return chunk.Next > offset })
		if err != nil || i < 0 {
			return Print{}, err
		}

		b, err := tierformat.LoadChunk(ctx, c.bucket, c.id, at[0], x.Chunks[i])
		for _, v := range tierformat.Batches(b, offset, at[0].Next) {
			return PrintOf(v), err
		}
		return Print{}, err
	}
}

// saved reads the segments of the newest backup, and remembers the last one.
func (c comparison) saved(ctx context.Context, m tierformat.Manifest) prints {
	var held string
	var all []Print
	return func(offset int64) (Print, error) {
		at := m.Overlap(offset, offset+1)
		if len(at) == 0 {
			return Print{}, tierformat.ErrDamaged
		}

		if name := path.Join(c.newest.names[c.id].String(), segment.Name(at[0].From, segment.LogSuffix)); name != held {
			held, all = "", nil
			err := c.source.Files(ctx, func(file string) bool { return file == name },
				func(_ string, r io.Reader) (err error) {
					all, err = printsIn(r)
					return err
				})
			if err != nil {
				return Print{}, err
			}
			held = name
		}

		if i := sort.Search(len(all), func(i int) bool { return all[i].last >= offset }); i < len(all) {
			return all[i], nil
		}
		return Print{}, nil
	}
}

// printsIn reads a segment to its end.
func printsIn(r io.Reader) (all []Print, _ error) {
	batches := bufio.NewScanner(r)
	batches.Buffer(nil, 1<<31-1)
	batches.Split(func(b []byte, _ bool) (int, []byte, error) {
		v, _, err := batch.Next(b)
		if errors.Is(err, batch.ErrShort) {
			return 0, nil, nil
		}
		return len(v), v, err
	})

	for batches.Scan() {
		all = append(all, PrintOf(batches.Bytes()))
	}
	return all, batches.Err()
}
