package tier

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"sekali/batch"
	"sekali/internal/base/buf"
	"sekali/internal/blob"
	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
	"sekali/meta"
)

// single is a tiered log that was once compacted, with two batches in each segment.
type single struct {
	*Tier
	Partition
	disk, remote *vfs.Mem
	batches      []batch.View
	mark         plog.TierMark // of the log
}

func newSingle(t *testing.T, offsets ...int64) *single { return newSized(t, 100, offsets...) }

func newSized(t *testing.T, valueBytes int, offsets ...int64) *single {
	t.Helper()
	s := &single{disk: vfs.NewMem(), remote: vfs.NewMem()}
	s.Tier = New(newCluster(t, blob.NewDir(s.remote, "/bucket")))
	shared, err := plog.NewShared(1<<20, 16, buf.New(1<<24))
	succeeds(t, errors.Join(err, s.disk.MkdirAll("/log", 0o700)))
	t.Cleanup(shared.Close)
	c := plog.Config{SegmentBytes: int64(2*valueBytes + 200), RetainMs: -1, RetainBytes: -1, IndexInterval: 1,
		IndexBytesMax: 4096, Compact: true}
	s.Log, _, err = plog.Open(plog.Options{Dir: "/log", Config: c, FS: s.disk, Clock: clock.NewSim(1), Shared: shared,
		Persist: func(plog.MarkKind, int64) error { return nil }, Tier: func() plog.TierMark { return s.mark }})
	succeeds(t, err)
	for _, offset := range offsets {
		var b batch.Builder
		b.Add(batch.Record{Value: make([]byte, valueBytes)})
		v := b.Done(0, -1, -1, -1)
		v.Stamp(offset, 0)
		succeeds(t, s.Log.AppendAsFollower(v))
		s.batches = append(s.batches, v)
	}
	var r plog.Round
	s.Log.BeginSync(&r)
	s.Log.EndSync(&r, errors.Join(r.StartWrite(), r.Datasync()))
	c.Compact, c.Tier.On = false, true
	s.Log.Configure(c)
	s.Lead = func(*meta.State) (Policy, []meta.Cond, error) { return Policy{Config: c}, nil, nil }
	succeeds(t, s.Maintain(t.Context(), nil, s.Partition))
	return s
}

// uploads tries once, after which the tier must hold the first n batches.
func (s *single) uploads(t *testing.T, n int, fails bool) {
	t.Helper()
	if _, err := s.Upload(t.Context(), s.Partition); (err != nil) != fails {
		t.Fatalf("the upload ends with %v", err)
	}
	v, err := s.look(t.Context(), nil, s.Partition)
	succeeds(t, err)
	m, err := tierformat.LoadManifest(t.Context(), s.c.Bucket, v.key)
	succeeds(t, err)
	var got []byte
	for _, o := range m.Objects {
		b, err := blob.GetAll(t.Context(), s.c.Bucket, o.Log(m.ID))
		succeeds(t, err)
		got = append(got, b...)
	}
	if !bytes.Equal(got, slices.Concat(s.batches[:n]...)) {
		t.Fatalf("the tier ends at %d with %d bytes, want %d batches", m.End, len(got), n)
	}
}

func TestHolesAreUploadedAsTheyAre(t *testing.T) { newSingle(t, 2, 5, 9, 10, 30).uploads(t, 4, false) }

func TestAnUploadRestsUnlessFurtherSegmentsWait(t *testing.T) {
	for _, offsets := range [][]int64{{0, 1, 2}, {0, 1, 2, 3, 4}} {
		s, rests := newSized(t, restBytes, offsets...), 0
		s.c.Rest = func() { rests++ }
		if s.uploads(t, len(offsets)-1, false); (rests > 0) != (len(offsets) == 3) {
			t.Errorf("%d rests in the upload of %d segments", rests, len(offsets)/2)
		}
	}
}

func TestUploadStopsBeforeLocalDamage(t *testing.T) {
	for _, pos := range []int64{7, 100} { // a base offset and a record
		s := newSingle(t, 0, 1, 2, 3, 4)
		f, err := s.disk.OpenFile("/log/00000000000000000002.log", os.O_RDWR, 0)
		succeeds(t, err)
		_, err = f.WriteAt([]byte{3}, pos)
		succeeds(t, errors.Join(err, f.Close()))
		if _, err := s.Upload(t.Context(), s.Partition); err == nil {
			t.Errorf("damage at byte %d goes unnoticed", pos)
		}
		state, _, err := s.c.Meta.Snapshot(t.Context())
		succeeds(t, err)
		if k, _, err := keyOf(state, tierformat.ID{}); err != nil || k.End > 2 {
			t.Errorf("the tier ends at %d: %v", k.End, err)
		}
	}
}

func TestAKeyOfRelease030GetsItsHashes(t *testing.T) {
	s := newSingle(t, 0, 1, 2)
	s.uploads(t, 2, false)
	var want tierformat.Key
	succeeds(t, s.change(t.Context(), s.Partition, func(v *view) (tierformat.Key, error) {
		k := v.key
		want, k.Hash, k.OldestHash = k, 0, 0
		return k, nil
	}))
	succeeds(t, s.Maintain(t.Context(), nil, s.Partition))
	if v, err := s.look(t.Context(), nil, s.Partition); err != nil || v.key != want || want.Hash == 0 {
		t.Errorf("the key is not %+v: %v", want, err)
	}
}

func TestFullBucketPublishesNothing(t *testing.T) {
	s := newSingle(t, 0, 1, 2)
	succeeds(t, s.TakeOver(t.Context()))
	s.remote.SetCapacity(s.remote.Used() + 4096)
	s.uploads(t, 0, true)
	s.remote.SetCapacity(1 << 30)
	s.uploads(t, 2, false)
}

// weighed counts the bytes of manifests that are put and read.
type weighed struct {
	blob.Store
	bytes, pages int64
}

func (w *weighed) Get(ctx context.Context, name string, off, n int64) ([]byte, error) {
	b, err := w.Store.Get(ctx, name, off, n)
	if parsed, _ := tierformat.ParseName(name); parsed.OfManifest() {
		w.bytes += int64(len(b))
	}
	return b, err
}

func (w *weighed) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	if parsed, _ := tierformat.ParseName(name); parsed.OfManifest() {
		w.bytes += size
	}
	if strings.HasSuffix(name, tierformat.PageSuffix) {
		w.pages++
	}
	return w.Store.Put(ctx, name, body, size)
}

func TestPagesKeepTheCostOfAnUploadOnceTheyAreAllowed(t *testing.T) {
	const uploads, firstPaged = 10, 2
	offsets := make([]int64, 2*uploads*swapSegments+1)
	for i := range offsets {
		offsets[i] = int64(i)
	}
	s := newSingle(t, offsets...)
	var costs []int64
	s.c.PageObjects, s.c.AllowPages = swapSegments, func() bool { return len(costs) >= firstPaged }
	for bucket := s.c.Bucket; len(costs) < uploads; {
		w := &weighed{Store: bucket}
		s.c.Bucket = w
		if _, err := s.Upload(t.Context(), s.Partition); err != nil || (w.pages > 0) != s.c.AllowPages() {
			t.Fatalf("upload %d puts %d pages: %v", len(costs), w.pages, err)
		}
		costs = append(costs, w.bytes)
	}
	if s.uploads(t, len(offsets)-1, false); costs[uploads-1] > costs[firstPaged+1]*21/20 {
		t.Errorf("the uploads move %v bytes of manifests", costs)
	}
}
