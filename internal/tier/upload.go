package tier

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"sync"

	"sekali/batch"
	"sekali/internal/storage/plog"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

// One swap takes segments until it has reached either limit.
const (
	swapBytes    = 128 << 20
	swapSegments = 64
)

// foldsPerPage is in how many steps a page is filled. Each upload rewrites the root and each step the last page, and at
// the square root of a page's objects the two cost least together.
const foldsPerPage = 32

var errDiverged = errors.New("the local log does not continue the records in the bucket")

// Backlog is what should be in the bucket by now and is not.
type Backlog struct {
	Bytes int64
	Ready bool // Upload has work
	Held  bool // some of it lies above the stable offset
}

// Due makes no request. It finds nothing in a partition that this node does not lead in that state.
func (t *Tier) Due(state *meta.State, p Partition) (b Backlog) {
	v, err := t.look(context.Background(), state, p)
	if err != nil {
		return b
	}

	due := v.due()
	for _, s := range due {
		b.Bytes += s.Size
		b.Held = s.Next > v.local.Ready
	}
	b.Ready = v.hasWork(due)
	return b
}

// hasWork reports whether Upload would change the key. A key that is not settled waits for Maintain. One with a surplus
// needs a manifest without its expired objects, even if no segment is due, and one with a wrong epoch a corrected one.
func (v *view) hasWork(due []plog.SegmentInfo) bool {
	firstIsReady := len(due) > 0 && due[0].Next <= v.local.Ready // stable and durable (B1)
	return v.settled() && (v.key.Surplus || firstIsReady || v.disputesEpoch())
}

// due returns the sealed segments above the tier end whose lag has passed. Uploads go in order, so the newest such
// segment makes all before it due.
func (v *view) due() []plog.SegmentInfo {
	if v.policy.paused() {
		return nil
	}

	lagMs, lagBytes := v.policy.LagMs, v.policy.LagBytes
	if lagMs < 0 {
		lagMs = v.policy.Tier.LocalMs
	}
	if lagBytes < 0 {
		lagBytes = v.policy.Tier.LocalBytes
	}
	noLag := lagMs < 0 && lagBytes < 0

	list := v.above()
	var newer int64
	for ; len(list) > 0; list = list[:len(list)-1] {
		s := list[len(list)-1]
		oldEnough := lagMs >= 0 && max(v.now-s.Written, 0) >= lagMs
		farEnoughBehind := lagBytes >= 0 && newer >= lagBytes
		if s.Sealed && (oldEnough || farEnoughBehind || noLag) {
			break
		}
		newer += s.Size
	}
	return list
}

// Upload moves some due segments into the tier, under one swap, and returns their bytes. If one fails, those before it
// are still published. It may run beside any other call.
//
// A segment is first due, then put, and then published by the swap of the key. Until then nothing names its objects, so
// after a failure the next upload puts it again under other names, and the sweep deletes these.
func (t *Tier) Upload(ctx context.Context, p Partition) (size int64, err error) {
	v, err := t.look(ctx, nil, p)
	if err != nil {
		return 0, err
	}

	due := v.due()
	if !v.hasWork(due) {
		return 0, nil
	}
	if v.disputesEpoch() {
		return 0, t.correctEpochs(ctx, p)
	}
	if plog.Tiered(p.Log).Diverged() {
		return 0, errDiverged
	}

	if _, err := t.Check(ctx); err != nil {
		return 0, err
	}
	root, err := tierformat.LoadRoot(ctx, t.c.Bucket, v.key)
	if err == nil {
		root, err = root.Within(ctx, t.c.Bucket, v.key.Start, v.key.End)
	}
	if err != nil {
		return 0, err
	}

	m := &root.Tail
	m.ID, m.Nonce = v.id, t.c.Random()
	unhurried := len(due) == 1 // no further segment waits, so the upload may rest
	for i, s := range due {
		if swapIsFull := i == swapSegments || size >= swapBytes; swapIsFull || s.Next > v.local.Ready {
			break
		}
		err = t.putSegment(ctx, v, s, m, unhurried)
		if err != nil {
			break
		}
		size += m.Objects[len(m.Objects)-1].Size
	}
	if errors.Is(err, plog.ErrRange) { // its records were deleted meanwhile
		err = nil
	}

	if nothingPut := m.End == v.key.End; nothingPut && !v.key.Surplus {
		return 0, err
	}
	if published, err := t.publish(ctx, p, v, root); !published || err != nil {
		return 0, err
	}
	return size, err
}

// putSegment uploads the batches from the end of m to that of a segment, and adds them to m.
func (t *Tier) putSegment(ctx context.Context, v *view, s plog.SegmentInfo, m *tierformat.Manifest, unhurried bool,
) error {
	r, err := plog.Tiered(v.log).Pin(m.End)
	if err != nil {
		return err
	}
	body := &checkedBody{from: span{r}}
	defer body.close()
	if unhurried {
		body.pace.rest = t.c.Rest
	}
	if r.Next != s.Next { // a last compaction has merged it with others
		return plog.ErrRange
	}

	o := tierformat.Object{From: r.From, Next: r.Next, Seq: v.key.Seq, Tag: t.c.Random(), Written: s.Written}
	encoded, err := t.describe(ctx, v.id, &o, body)
	if err == nil {
		err = t.putObject(ctx, v.id, o, body, encoded)
	}
	if err != nil {
		return err
	}

	m.Objects = append(m.Objects, o)
	m.End = o.Next
	m.BeginEpoch(-1, o.From)
	for _, e := range r.Epochs {
		m.BeginEpoch(e.Epoch, e.Start)
	}
	return nil
}

// describe verifies the batches of a body that belong to o, completes o, and returns its encoded index.
func (t *Tier) describe(ctx context.Context, id tierformat.ID, o *tierformat.Object, body *checkedBody,
) ([]byte, error) {
	x, encoded, err := o.Describe(func(add func(batch.View) error) error {
		return body.from.batches(o.Next, func(b batch.View) error {
			body.pace.worked(len(b))
			return errors.Join(ctx.Err(), add(b))
		})
	}, body.from.aborted(o.Next), t.c.ChunkBytes)
	if err != nil {
		return nil, err
	}

	if _, err := tierformat.DecodeIndex(id, *o, encoded); err != nil {
		return nil, fmt.Errorf("the batches from offset %d on are out of order", o.From)
	}
	body.chunks = x.Chunks
	return encoded, nil
}

func (t *Tier) putObject(ctx context.Context, id tierformat.ID, o tierformat.Object, body io.ReaderAt, x []byte) error {
	if err := t.put(ctx, o.Log(id), body, o.Size); err != nil {
		return err
	}
	return t.put(ctx, o.Index(id), bytes.NewReader(x), o.IndexSize)
}

// put stores an object and reads its last byte back. A store that cuts objects short, or a key that may only write,
// must show before the local copy goes.
func (t *Tier) put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	err := t.c.Bucket.Put(ctx, name, body, size)
	if err == nil && size > 0 {
		_, err = t.c.Bucket.Get(ctx, name, size-1, 1)
	}
	return err
}

// putManifest stores a root, after the pages into which it folds a long tail, and returns its name.
func (t *Tier) putManifest(ctx context.Context, seq int64, root tierformat.Root) (name string, err error) {
	put := func(name string, b []byte) error { return t.put(ctx, name, bytes.NewReader(b), int64(len(b))) }
	if len(root.Tail.Objects) > max(t.c.PageObjects/foldsPerPage, 1) && t.c.AllowPages() {
		root, err = root.Fold(ctx, t.c.Bucket, seq, t.c.PageObjects, put)
		if err != nil {
			return "", err
		}
	}

	name, encoded := root.Encode(seq)
	return name, put(name, encoded)
}

// nextKey returns the key that names a new root, from a log start on. A root with pages only appends to what began has,
// so the key's summary is continued without them, unless objects have been deleted since it was made.
func (t *Tier) nextKey(ctx context.Context, began *view, name string, root tierformat.Root, start int64,
) (tierformat.Key, error) {
	k, end := began.key, root.Tail.End
	k.Manifest = name
	k.Seq++
	k.End, k.Epoch = end, root.Tail.EpochAt(end-1)
	k.Surplus = false
	k = k.Adding(root.Tail.Overlap(began.key.End, end)).From(start)
	if len(root.Pages) > 0 && !outdated(began.key) && !outdated(k) {
		return k, nil
	}

	m, err := root.Load(ctx, t.c.Bucket, root.Start, end)
	k = tierformat.KeyOf(name, m)
	k.Paused = began.key.Paused
	return k.From(start).Summing(m), err
}

// publish puts the manifest and swaps the key, unless the partition has changed in more than its log start.
func (t *Tier) publish(ctx context.Context, p Partition, began *view, root tierformat.Root) (done bool, err error) {
	name, err := t.putManifest(ctx, began.key.Seq, root)
	if err != nil {
		return false, err
	}

	// The bucket may have been emptied or taken over meanwhile. And an older copy of the metadata must lose the claim,
	// since its sweep would take these objects for orphans.
	if err := t.renew(ctx, began.claim.newest()); err != nil {
		return false, err
	}

	err = t.change(ctx, p, func(v *view) (tierformat.Key, error) {
		// A higher sequence number has handed these objects to the sweep, and a rebuilt manifest the old pages.
		sameKey := v.key.Seq == began.key.Seq && v.key.Manifest == began.key.Manifest
		done = sameKey && v.epoch == began.epoch && v.settled()
		if !done {
			return v.key, nil
		}
		return t.nextKey(ctx, began, name, root, v.key.Start)
	})
	return done, err
}

// checkedBody reads a range again, and gives out only the bytes that were verified and indexed (B1).
type checkedBody struct {
	chunks []tierformat.Chunk

	mu     sync.Mutex
	from   span // nil after close: an HTTP client may read on after its request has failed
	held   *tierformat.Chunk
	buffer []byte // the content of held
	pace   pacer
}

// restBytes is how much an upload hashes or sends before it rests. Without rests it keeps a core busy for tens of
// milliseconds, and on a small machine acknowledgements wait behind that.
const restBytes = 256 << 10

type pacer struct {
	rest  func() // nil: never
	bytes int
}

func (p *pacer) worked(bytes int) {
	p.bytes += bytes
	if p.rest != nil && p.bytes >= restBytes {
		p.bytes = 0
		p.rest()
	}
}

// ReadAt implements io.ReaderAt.
func (b *checkedBody) ReadAt(p []byte, pos int64) (n int, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pace.worked(len(p))

	i := sort.Search(len(b.chunks), func(i int) bool { return b.chunks[i].Pos+b.chunks[i].Size > pos })
	for ; n < len(p); i++ {
		if i == len(b.chunks) {
			return n, io.EOF
		}
		if err := b.hold(&b.chunks[i]); err != nil {
			return n, err
		}
		n += copy(p[n:], b.buffer[pos+int64(n)-b.held.Pos:])
	}
	return n, nil
}

// hold reads a chunk into the buffer, and verifies it against the hash that the index has.
func (b *checkedBody) hold(c *tierformat.Chunk) error {
	switch {
	case b.from == nil:
		return io.ErrClosedPipe
	case b.held == c:
		return nil
	}

	b.held = nil
	b.buffer = slices.Grow(b.buffer[:0], int(c.Size))[:c.Size]
	if n, err := b.from.ReadAt(b.buffer, c.Pos); n < len(b.buffer) {
		return err
	}
	if !c.Intact(b.buffer) {
		return fmt.Errorf("the local batches from offset %d on changed during their upload", c.From)
	}
	b.held = c
	return nil
}

func (b *checkedBody) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.from.release()
	b.from = nil
}
