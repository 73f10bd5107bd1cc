package tierread

import (
	"context"
	"fmt"
	"sort"
	"strconv"

	"sekali/batch"
	"sekali/index"
	"sekali/internal/storage/plog"
	"sekali/internal/tier/tierformat"
	"sekali/internal/tier/whole"
)

const (
	chunksAhead = 4
	objectBytes = 96 // about what a manifest takes in memory for an object or an epoch
)

// Partition is a tier as of one version of its key. It implements whole.Remote.
type Partition struct {
	r   *Reader
	id  tierformat.ID
	key tierformat.Key
}

// Of makes no request.
func (r *Reader) Of(id tierformat.ID, k tierformat.Key) *Partition { return &Partition{r, id, k} }

// Mark returns the offsets of the tier.
func (p *Partition) Mark() plog.TierMark {
	return plog.TierMark{Known: true, Start: p.key.Start, End: p.key.End, Epoch: p.key.Epoch}
}

// manifestName tells keys apart by their offsets too, since a manifest is cut to them.
func (p *Partition) manifestName() string {
	return fmt.Sprintf("%s@%d-%d", p.key.Manifest, p.key.Start, p.key.End)
}

func (p *Partition) manifest() *entry {
	return p.r.request(item{name: p.manifestName(), load: func(ctx context.Context) (any, int64, error) {
		m, err := tierformat.LoadManifest(ctx, p.r.c.Bucket, p.key)
		return m, int64(len(m.Objects)+len(m.Epochs)) * objectBytes, err
	}})
}

func (p *Partition) index(o tierformat.Object) *entry {
	return p.r.request(item{name: o.Index(p.id), load: func(ctx context.Context) (any, int64, error) {
		x, err := tierformat.LoadIndex(ctx, p.r.c.Bucket, p.id, o)
		return x, o.IndexSize, err
	}})
}

func (p *Partition) chunkName(o tierformat.Object, c tierformat.Chunk) string {
	return o.Log(p.id) + "@" + strconv.FormatInt(c.Pos, 10)
}

func (p *Partition) chunk(o tierformat.Object, c tierformat.Chunk) item {
	name := p.chunkName(o, c)
	return item{name: name, ends: name, chunk: c.Size, load: func(ctx context.Context) (any, int64, error) {
		b, err := tierformat.LoadChunk(ctx, p.r.c.Bucket, p.id, o, c)
		return b, c.Size, err
	}}
}

// miss is the result of a read that needs an entry which had no value.
func miss(e *entry) (whole.Download, error) {
	if e.ready() && e.err != nil {
		return nil, e.err
	}
	return e.notify, nil
}

// TryRead serves one chunk, below the watermarks that out already has. It fills out.Parts even with in.Later.
func (p *Partition) TryRead(in plog.ReadIn, out *plog.Fetch) (whole.Download, error) {
	if in.From < p.key.Start {
		return nil, plog.ErrRange
	}
	limit := out.High
	if in.Committed {
		limit = out.Stable
	}

	e := p.manifest()
	m, ok := try[tierformat.Manifest](e)
	if !ok {
		return miss(e)
	}

	for _, o := range m.Overlap(in.From, limit) {
		e := p.index(o)
		x, ok := try[tierformat.Index](e)
		if !ok {
			return miss(e)
		}

		in.From = max(in.From, o.From)
		for _, c := range overlap(x, in.From, min(o.Next, limit)) {
			if in.SkipMarkers {
				in.From = p.r.pastHidden(position{p.chunkName(o, c), in.From, in.Committed})
			}
			if in.SkipEmpty && c.LastRecord < in.From {
				continue
			}

			e := p.partOf(o, c, in)
			b, ok := try[[]byte](e)
			if !ok {
				return miss(e)
			}

			upto, full := take(b, in, min(o.Next, limit), x.Aborted, out)
			if out.Size == 0 && !full { // all its batches were skipped; if upto has moved, some were hidden
				if upto == in.From {
					continue
				}
				p.r.noteHidden(position{p.chunkName(o, c), in.From, in.Committed}, upto)
				p.r.used(e, true)
				in.From = upto
				return p.TryRead(in, out) // b may be only a piece of the chunk
			}

			listed := (in.Committed && !in.SkipMarkers) || in.ReportAborted
			for _, t := range x.Aborted {
				if listed && out.Size > 0 && t.Last >= in.From && t.First < upto {
					out.Aborted = append(out.Aborted, t)
				}
			}

			out.More = upto < limit
			if out.Size > 0 && p.r.used(e, !full) && !e.partial {
				p.readAhead(m, min(c.Next, o.Next), e)
			}
			return nil, nil
		}
	}

	out.OnlyEmpty = true
	return nil, nil
}

// take adds the batches of a chunk below an offset to out. It returns the offset after them, and whether in.BytesMax
// left any behind.
func take(chunk []byte, in plog.ReadIn, to int64, aborted []index.AbortedTxn, out *plog.Fetch) (upto int64, full bool) {
	hider := plog.NewHider(&in, aborted)
	upto = in.From
	begin, end := 0, -1 // of the last part
	for pos, v := range tierformat.Batches(chunk, in.From, to) {
		if in.SkipEmpty && hasNoRecordFrom(v, in.From) {
			continue
		}
		if in.SkipEmpty && in.SkipMarkers && hider.Hides(v) {
			upto = v.LastOffset() + 1
			continue
		}
		if out.Size+len(v) > in.BytesMax && (out.Size > 0 || !in.AtLeast1) {
			return upto, true
		}

		if pos != end { // adjacent batches share a part
			begin = pos
			out.Parts = append(out.Parts, nil)
		}
		end = pos + len(v)
		out.Parts[len(out.Parts)-1] = chunk[begin:end:end]
		out.Size += len(v)
		upto = v.LastOffset() + 1
	}
	return upto, false
}

// hasNoRecordFrom reports whether a batch is empty, or has all its records below an offset.
func hasNoRecordFrom(v batch.View, offset int64) bool {
	if v.Count() == 0 {
		return true
	}
	return v.BaseOffset() < offset && tierformat.LastRecord(v) < offset
}

// readAhead requests the chunks from an offset on, and the index for the one after them.
func (p *Partition) readAhead(m tierformat.Manifest, from int64, current *entry) {
	left := p.r.depth()
	for _, o := range m.Overlap(from, m.End) {
		x, ok := try[tierformat.Index](p.index(o))
		if left == 0 {
			return
		}
		if !ok { // an index that has yet to arrive counts as a chunk
			left--
		}
		for _, c := range overlap(x, from, o.Next) {
			if left == 0 || !p.r.requestAhead(p.chunk(o, c), current) {
				return
			}
			left--
		}
	}
}

// overlap returns the chunks with offsets in [from, to).
func overlap(x tierformat.Index, from, to int64) []tierformat.Chunk {
	rest := x.Chunks[sort.Search(len(x.Chunks), func(i int) bool { return x.Chunks[i].Next > from }):]
	return rest[:sort.Search(len(rest), func(i int) bool { return rest[i].From >= to })]
}
