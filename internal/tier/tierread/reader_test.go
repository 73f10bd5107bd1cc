package tierread

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sekali/batch"
	"sekali/index"
	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/tier/tierformat"
	"sekali/internal/tier/whole"
	"sekali/pidmap"
)

const (
	latency    = 30 * time.Millisecond
	chunkBytes = 64 << 10
)

// rig is a reader of a slow bucket, in simulated time.
type rig struct {
	*Reader
	t         *testing.T
	objects   map[string][]byte
	fetched   atomic.Int64 // bytes of batches
	parts     int32
	perObject int64              // offsets
	aborted   []index.AbortedTxn // of the next upload
}

func withRig(t *testing.T, cacheBytes int64, test func(*rig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, objects: map[string][]byte{}, perObject: 16}
		var downloads sync.WaitGroup
		var err error
		r.Reader, err = New(Config{
			Context: t.Context(), Bucket: r, Clock: clock.Real(), CacheBytes: cacheBytes, Readers: 10, Go: downloads.Go,
		})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		defer downloads.Wait()
		test(r)
	})
}

func (r *rig) Get(_ context.Context, name string, off, n int64) ([]byte, error) {
	time.Sleep(latency)
	b, ok := r.objects[name]
	switch {
	case !ok:
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	case n < 0:
		return b, nil
	case strings.HasSuffix(name, tierformat.LogSuffix):
		r.fetched.Add(n)
	}
	return bytes.Clone(b[off : off+n]), nil
}

func record(offset int64) batch.View { return sized(offset, chunkBytes/4) }

func sized(offset int64, bytesMax int) batch.View {
	b := batch.Builder{BaseTime: offset}
	b.Add(batch.Record{Value: make([]byte, bytesMax-100)})
	v := b.Done(0, -1, -1, -1)
	v.Stamp(offset, 0)
	return v
}

// upload stores a partition.
func (r *rig) upload(end int64, batches ...batch.View) (*Partition, tierformat.Manifest) {
	r.parts++
	m := tierformat.Manifest{ID: tierformat.ID{Partition: r.parts}, End: end}
	for from := int64(0); from < end; from += r.perObject {
		o := tierformat.Object{From: from, Next: from + r.perObject}
		_, r.objects[o.Index(m.ID)], _ = o.Describe(func(add func(batch.View) error) (err error) {
			for _, v := range batches {
				if v.BaseOffset()/r.perObject == from/r.perObject {
					r.objects[o.Log(m.ID)], err = append(r.objects[o.Log(m.ID)], v...), add(v)
				}
			}
			return err
		}, r.aborted, chunkBytes)
		m.Objects = append(m.Objects, o)
	}
	k, b := tierformat.Key{}.Publish(m)
	r.objects[k.Manifest] = b
	return r.Of(m.ID, k), m
}

func dense(end int64) (batches []batch.View) {
	for offset := range end {
		batches = append(batches, record(offset))
	}
	return batches
}

func read(p *Partition, in plog.ReadIn) (plog.Fetch, error) {
	for in.AtLeast1 = true; ; {
		out := plog.Fetch{High: 1000, Stable: 1000}
		download, err := p.TryRead(in, &out)
		if download == nil {
			return out, err
		}
		woken := make(chan struct{})
		cancel := download(func() { close(woken) })
		<-woken
		cancel()
	}
}

func TestEachByteIsFetchedOnceWithinTheBudget(t *testing.T) {
	batches := dense(64)
	for _, c := range []struct{ partitions, readers, cacheChunks int64 }{{1, 8, 64}, {16, 1, 64}, {24, 1, 8}, {3, 1, 0}} {
		withRig(t, c.cacheChunks*chunkBytes, func(r *rig) {
			var parts []*Partition
			for range c.partitions {
				p, _ := r.upload(64, batches...)
				parts = append(parts, p)
			}
			var readers sync.WaitGroup
			for _, p := range slices.Repeat(parts, int(c.readers)) {
				readers.Go(func() {
					for _, v := range batches {
						time.Sleep(time.Millisecond)
						out, err := read(p, plog.ReadIn{From: v.BaseOffset()})
						if err != nil || !bytes.Equal(out.Parts[0], v) || r.Bytes() > max(c.cacheChunks, 2)*chunkBytes {
							r.t.Errorf("%+v: offset %d: %v, with %d bytes cached", c, v.BaseOffset(), err, r.Bytes())
						}
					}
				})
			}
			readers.Wait()
			if want := c.partitions * 64 * int64(len(batches[0])); r.fetched.Load() != want {
				r.t.Errorf("%+v: %d bytes were fetched for %d", c, r.fetched.Load(), want)
			}
		})
	}
}

func TestOnlyASequentialReaderGetsChunksAhead(t *testing.T) {
	withRig(t, 64*chunkBytes, func(r *rig) {
		p, _ := r.upload(32, dense(32)...)
		// The second read finds only three more chunks in its object, and requests the next index.
		for offset, chunks := range []int{1, 4, 1 + chunksAhead} {
			out, err := read(p, plog.ReadIn{From: int64(offset)})
			if time.Sleep(time.Second); err != nil || r.fetched.Load() != int64(chunks*4*out.Size) {
				r.t.Errorf("after offset %d, %d bytes were fetched: %v", offset, r.fetched.Load(), err)
			}
		}
	})
}

func TestReadAheadHidesLatency(t *testing.T) {
	const chunks = 64
	withRig(t, 64*chunkBytes, func(r *rig) {
		p, _ := r.upload(4*chunks, dense(4*chunks)...)
		began := time.Now()
		for offset := range int64(4 * chunks) {
			time.Sleep(time.Microsecond) // lets all downloads end that are due
			if _, err := read(p, plog.ReadIn{From: offset}); err != nil {
				r.t.Fatal(err)
			}
		}
		if trips := time.Since(began) / latency; trips > chunks/3 {
			r.t.Errorf("%d chunks took %d round trips, more than with three requests at a time", chunks, trips)
		}
	})
}

func TestAbandonedChunkGivesWay(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		p, _ := r.upload(16, dense(16)...)
		for _, offset := range []int64{0, 8, 4} {
			if out, err := read(p, plog.ReadIn{From: offset}); err != nil || !bytes.Equal(out.Parts[0], record(offset)) {
				r.t.Errorf("offset %d: %v", offset, err)
			}
		}
	})
}

func TestLossCostsOnlyItsOffsets(t *testing.T) {
	withRig(t, 64*chunkBytes, func(r *rig) {
		p, m := r.upload(48, dense(48)...)
		r.objects[m.Objects[0].Log(m.ID)][7]++ // a base offset, which no batch's checksum covers
		delete(r.objects, m.Objects[1].Log(m.ID))
		for offset := range int64(48) {
			_, err := read(p, plog.ReadIn{From: offset})
			lost := offset < 4 || offset/16 == 1
			if errors.Is(err, whole.ErrUnreachable) != lost ||
				lost && !strings.Contains(err.Error(), m.Objects[offset/16].Log(m.ID)) {
				r.t.Errorf("offset %d: %v", offset, err)
			}
		}
		if offset, _, err := p.OffsetForTime(r.t.Context(), 20); err == nil {
			r.t.Errorf("a time in the missing object leads to offset %d", offset)
		}
		time.Sleep(time.Second)
		r.objects[m.Objects[0].Log(m.ID)][7]--
		if _, err := read(p, plog.ReadIn{}); err != nil {
			r.t.Errorf("after the object was mended: %v", err)
		}
	})
}

func TestHolesAndEmptyBatches(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		discarded := batch.View(batch.AppendEmpty(nil, 35, 39, 0))
		p, _ := r.upload(64, record(2), record(34), discarded, record(40), batch.AppendEmpty(nil, 50, 51, 0))
		for _, c := range []struct {
			from int64
			skip bool
			want []batch.View
		}{
			{0, false, []batch.View{record(2)}},
			{3, false, []batch.View{record(34), discarded, record(40)}},
			{3, true, []batch.View{record(34), record(40)}},
			{41, true, nil},
			{52, false, nil},
		} {
			out, err := read(p, plog.ReadIn{From: c.from, SkipEmpty: c.skip, BytesMax: 1 << 20})
			if err != nil || !bytes.Equal(slices.Concat(out.Parts...), slices.Concat(c.want...)) ||
				out.OnlyEmpty != (c.want == nil) {
				r.t.Errorf("from %d, skipping %t: %d bytes, %v", c.from, c.skip, out.Size, err)
			}
		}
		for from, want := range map[int64]int64{0: 35, 36: 36, 52: 64} {
			if got := p.IntactUntil(r.t.Context(), from); got != want {
				r.t.Errorf("intact from %d until %d, want %d", from, got, want)
			}
		}
	})
}

// consume reads partitions to their ends as a Fetch session does: it asks for all, takes so many quarters of a chunk,
// waits only if it gets nothing, and moves what was served to the back.
func (r *rig) consume(parts []*Partition, batches []batch.View, perFetch int, pause time.Duration) {
	size, next := len(batches[0]), map[*Partition]int{}
	for len(parts) > 0 {
		var downloads []whole.Download
		var unserved, served []*Partition
		left := perFetch * chunkBytes / 4
		got := false
		for _, p := range parts {
			out := plog.Fetch{High: 1000}
			in := plog.ReadIn{From: int64(next[p]), BytesMax: min(left, chunkBytes/4), AtLeast1: !got}
			download, err := p.TryRead(in, &out)
			if err != nil || out.Size > 0 && !bytes.Equal(out.Parts[0], slices.Concat(batches[next[p]:][:out.Size/size]...)) {
				r.t.Errorf("offset %d: %v", next[p], err)
				return
			}
			if download != nil {
				downloads = append(downloads, download)
			}
			if out.Size == 0 {
				unserved = append(unserved, p)
			} else if got, left, next[p] = true, left-out.Size, next[p]+out.Size/size; next[p] < len(batches) {
				served = append(served, p)
			}
		}
		if parts = slices.Concat(unserved, served); got {
			time.Sleep(pause)
		} else {
			awaitAny(downloads)
		}
	}
}

func awaitAny(downloads []whole.Download) {
	woken, wake := context.WithCancel(context.Background())
	defer wake()
	for _, download := range downloads {
		defer download(wake)()
	}
	<-woken.Done()
}

func TestSlowConsumersCostAtMostTwiceTheirBytes(t *testing.T) {
	var batches []batch.View
	for offset := range int64(128) {
		batches = append(batches, sized(offset, chunkBytes/piecesPerChunk))
	}
	for _, c := range []struct{ sessions, partitions, perFetch, cacheChunks int }{
		{1, 20, 1, 4}, {1, 20, 1, 64}, {1, 1, 1, 8}, {20, 1, 1, 4}, {4, 20, 50, 64}, {4, 10, 1, 4},
	} {
		for _, pause := range []time.Duration{500 * time.Millisecond, time.Minute} {
			withRig(t, int64(c.cacheChunks)*chunkBytes, func(r *rig) {
				r.perObject = 128
				r.tableBytes *= 64 // real chunks are that much larger, and their tables are not
				parts := make([]*Partition, c.sessions*c.partitions)
				for i := range parts {
					parts[i], _ = r.upload(128, batches...)
				}
				var sessions sync.WaitGroup
				for own := range slices.Chunk(parts, c.partitions) {
					sessions.Go(func() { r.consume(own, batches, c.perFetch, pause) })
					time.Sleep(pause / time.Duration(c.sessions))
				}
				sessions.Wait()
				ratio := float64(r.fetched.Load()) / float64(len(parts)*len(batches)*len(batches[0]))
				if ratio > 2 {
					r.t.Errorf("%+v, pauses of %v: each byte is fetched %.2f times", c, pause, ratio)
				}
			})
		}
	}
}

// A Fetch that always finds records in another partition never waits for a download.
func TestAbandonedChunkGivesWayToAReaderThatNeverWaits(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		p, _ := r.upload(16, dense(16)...)
		_, err := read(p, plog.ReadIn{})
		out := plog.Fetch{High: 1000}
		for i := 0; i < 20 && out.Size == 0 && err == nil; i++ {
			time.Sleep(chunkLease / 2)
			_, err = p.TryRead(plog.ReadIn{From: 8, AtLeast1: true}, &out)
		}
		if out.Size == 0 {
			r.t.Errorf("the reader starves: %v", err)
		}
	})
}

func TestPiecesAreVerified(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		p, m := r.upload(16, dense(16)...)
		for _, offset := range []int64{0, 8, 1, 2} {
			if offset == 1 {
				r.objects[m.Objects[0].Log(m.ID)][2*len(record(0))+7]++
			}
			if _, err := read(p, plog.ReadIn{From: offset}); (err != nil) != (offset == 2) {
				r.t.Errorf("offset %d: %v", offset, err)
			}
		}
	})
}

// The cache has room for one chunk. A read of another one splits it, so that a seal can be all of a download.
func TestSkippingASealSkipsNoRecord(t *testing.T) {
	for at := range int64(16) {
		withRig(t, 0, func(r *rig) {
			all := dense(32)
			all[at] = batch.AppendMarker(nil, at, 0,
				batch.Marker{PID: pidmap.SealPID, Epoch: math.MaxInt16, CoordEpoch: math.MaxInt32})
			p, _ := r.upload(32, all...)
			for _, from := range []int64{max(at-1, 0), 24, at, at} {
				for _, skip := range []bool{true, false} {
					want := from
					if skip && from == at {
						want++
					}
					out, err := read(p, plog.ReadIn{From: from, SkipEmpty: true, SkipMarkers: skip})
					if err != nil || !bytes.Equal(slices.Concat(out.Parts...), all[want]) {
						r.t.Errorf("seal at %d, from %d, skipping %t: %d bytes, %v", at, from, skip, out.Size, err)
					}
				}
			}
		})
	}
}
