package tierread

import (
	"context"
	"fmt"
	"math"
	"slices"

	"sekali/batch"
	"sekali/internal/storage/plog"
	"sekali/internal/tier/tierformat"
)

const (
	piecesPerChunk = 64
	pieceBytes     = 72 // what a split takes in memory for each
	splitSuffix    = "/split"
)

// split is what remains of a chunk that lost its room before it was read to its end. The index has one hash for a whole
// chunk, so a slow reader would download all of it for each small read. With hashes of its pieces, taken from the
// verified bytes (B10), a read downloads only what it takes.
type split struct {
	pieces []tierformat.Chunk // their positions count from the chunk's
	runs   []run              // for each piece, the last download that had it; under Reader.mu
}

// run is the pieces [first, next) of a split.
type run struct{ first, next int }

func (n run) name(chunk string) string { return fmt.Sprintf("%s/%d-%d", chunk, n.first, n.next) }

// keepSplit stores the split of a whole chunk among the tables. mu is held.
func (r *Reader) keepSplit(e *entry) {
	chunk, _ := e.value.([]byte)
	if r.entries[e.name+splitSuffix] != nil {
		return
	}

	x, _, err := new(tierformat.Object).Describe(func(add func(batch.View) error) error {
		for _, v := range tierformat.Batches(chunk, 0, math.MaxInt64) {
			if err := add(v); err != nil {
				return err
			}
		}
		return nil
	}, nil, e.chunk/piecesPerChunk)
	if n := len(x.Chunks); err == nil && n > 1 {
		r.keepTable(&entry{item: item{name: e.name + splitSuffix}, done: e.done, cost: int64(n)*pieceBytes + entryBytes,
			value: &split{x.Chunks, make([]run, n)}})
	}
}

// runFor returns the pieces of a chunk that a read needs and the name of their download, or nil if it is to use the
// whole chunk.
func (r *Reader) runFor(chunk string, in plog.ReadIn) (pieces []tierformat.Chunk, name string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	e := r.entries[chunk+splitSuffix]
	s, ok := try[*split](e)
	if !ok || r.find(chunk) != nil {
		return nil, ""
	}
	r.move(e, &r.tables)

	i := slices.IndexFunc(s.pieces, func(c tierformat.Chunk) bool {
		return c.Next > in.From && (!in.SkipEmpty || c.LastRecord >= in.From)
	})
	if i < 0 {
		return nil, ""
	}

	// The last download that had this piece serves if it is still there. Otherwise a new run begins at the piece.
	n := s.runs[i]
	if r.find(n.name(chunk)) == nil {
		// With a fair share of the room, the runs of all readers fit, and none is displaced before it is read.
		share := r.chunkBytes / 2 / int64(1+r.queuedChunks.Len()+r.loading.Len()+r.unread.Len())
		n = run{i, i + 1}
		for end := s.pieces[i].Pos + min(int64(in.BytesMax), share); n.next < len(s.pieces); n.next++ {
			if c := s.pieces[n.next]; c.Pos+c.Size > end {
				break
			}
		}
		for j := n.first; j < n.next; j++ {
			s.runs[j] = n
		}
	}
	return s.pieces[n.first:n.next], n.name(chunk)
}

// partOf requests a chunk, or as much of a split one as a read takes.
func (p *Partition) partOf(o tierformat.Object, c tierformat.Chunk, in plog.ReadIn) *entry {
	chunk := p.chunkName(o, c)
	pieces, name := p.r.runFor(chunk, in)
	if pieces == nil {
		return p.r.request(p.chunk(o, c))
	}

	last := pieces[len(pieces)-1]
	it := item{name: name, chunk: last.Pos + last.Size - pieces[0].Pos, partial: true}
	if last.Next == c.Next {
		it.ends = chunk
	}
	it.load = func(ctx context.Context) (any, int64, error) {
		b, err := tierformat.LoadPieces(ctx, p.r.c.Bucket, p.id, o, c.Pos, pieces)
		return b, int64(len(b)), err
	}
	return p.r.request(it)
}
