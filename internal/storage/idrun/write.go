package idrun

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"sekali/internal/storage/idmap"
	"sekali/internal/vfs"
)

const (
	bufferPages = 64
	bufferLines = 512

	// cachedPages is the size up to which a new run's pages stay in the page cache, since it is merged again soon. Those
	// of a larger one would push the filters out.
	cachedPages = 16 << 10
)

// writer makes a run from entries in the order of their keys. After its first error it writes nothing.
type writer struct {
	layout
	dir  *Dir
	info idmap.RunInfo // Pages counts the complete ones
	file vfs.File
	err  error

	added int64

	mask       mask   // of the line that is being filled
	line       uint64 // its number
	lineBuffer []byte // the complete lines before it that are not written yet

	used       int    // entries in the page that is being filled
	pageBuffer []byte // the complete pages that are not written yet, and that one after them
	buffered   int    // how many are complete
	uncached   int64  // the position up to which pages were dropped from the cache
}

// create begins a run with the figures of info. Its blocks are taken at once, so that others see what space is left.
func (d *Dir) create(info idmap.RunInfo) (*writer, error) {
	number, err := d.reserve()
	if err != nil {
		return nil, err
	}

	info.Number, info.Pages = number, 0
	w := &writer{layout: layoutOf(&info), dir: d, info: info}
	w.uncached = w.pageAt
	w.lineBuffer = make([]byte, 0, min(bufferLines, w.lines)*lineBytes)
	w.pageBuffer = make([]byte, min(bufferPages, w.homes)*pageBytes)

	w.file, err = d.fs.OpenFile(d.name(number), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o644)
	if err == nil {
		err = w.file.Allocate(Bytes(info))
	}
	if err != nil {
		return nil, errors.Join(err, w.abort())
	}
	return w, nil
}

// add enters an id in the filter, and returns the place for its entry.
func (w *writer) add(d idmap.Digest) *entry {
	key := w.key(d)
	for number := scale(key, w.lines); w.line < number; {
		w.endLine()
	}
	w.mask.add(d)

	for home := int64(scale(key, w.homes)); w.info.Pages < home || w.used == pageSlots; {
		w.endPage()
	}
	w.used++
	w.added++
	return entryAt(w.pageBuffer[w.buffered*pageBytes:], w.used-1)
}

func (w *writer) endLine() {
	n := len(w.lineBuffer)
	w.lineBuffer = w.lineBuffer[:n+lineBytes]
	(*line)(w.lineBuffer[n:]).seal(&w.mask, w.salt+w.line)
	w.mask = mask{}
	w.line++

	if len(w.lineBuffer) == cap(w.lineBuffer) || w.line == w.lines {
		w.write(w.lineBuffer, headerBytes+int64(w.line)*lineBytes-int64(len(w.lineBuffer)))
		w.lineBuffer = w.lineBuffer[:0]
	}
}

func (w *writer) endPage() {
	w.sealPage(w.pageBuffer[w.buffered*pageBytes:][:pageBytes], w.info.Pages, w.used)
	w.info.Pages++
	w.buffered++
	w.used = 0

	if w.buffered*pageBytes == len(w.pageBuffer) {
		w.writePages()
	}
}

// written returns the position up to which pages are in the file.
func (w *writer) written() int64 { return w.pageAt + (w.info.Pages-int64(w.buffered))*pageBytes }

func (w *writer) writePages() {
	w.write(w.pageBuffer[:w.buffered*pageBytes], w.written())
	w.buffered = 0
}

func (w *writer) write(b []byte, at int64) {
	if w.err == nil && len(b) > 0 {
		_, w.err = w.file.WriteAt(b, at)
	}
}

// flush waits for the disk to take what was written, so that the flushes of logs never queue behind much.
func (w *writer) flush() error {
	if w.err == nil {
		w.err = w.file.Datasync()
	}

	if end := w.written(); w.err == nil && w.homes > cachedPages && end > w.uncached {
		_ = w.file.Uncache(w.uncached, end-w.uncached) // pages that stay do no harm
		w.uncached = end
	}
	return w.err
}

// finish makes the run durable under its name, and opens it. After an error no file is left.
func (w *writer) finish() (*Run, error) {
	for w.line < w.lines {
		w.endLine()
	}
	for w.used > 0 || w.info.Pages < int64(w.homes) {
		w.endPage()
	}
	w.writePages()
	w.write(encodeHeader(&w.info), 0)

	err := w.err
	if err == nil && w.added != w.info.IDs {
		err = fmt.Errorf("idrun: a run of %d ids was given %d", w.info.IDs, w.added)
	}
	if err == nil {
		err = errors.Join(w.file.Datasync(), w.dir.fs.SyncDir(w.dir.path))
	}

	var r *Run
	if err == nil {
		r, err = Open(w.dir.fs, w.dir.path, w.info)
	}
	if err != nil {
		return nil, errors.Join(err, w.abort())
	}

	_ = w.file.Close() // all is durable
	r.scrubbed.Store(Bytes(w.info))

	w.dir.mu.Lock()
	defer w.dir.mu.Unlock()
	w.dir.enter(r)
	return r, nil
}

// abort removes the unfinished file.
func (w *writer) abort() error {
	if w.file != nil {
		_ = w.file.Close() // its content is not wanted
	}
	d := w.dir
	err := vfs.IgnoreMissing(d.fs.Remove(d.name(w.info.Number)))

	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.inUse, w.info.Number)
	return err
}

// Write makes a durable run of entries in any order, and opens it. info describes them, but for Number and Pages. After
// an error no file is left.
func (d *Dir) Write(info idmap.RunInfo, entries []idmap.Entry) (*Run, error) {
	w, err := d.create(info)
	if err != nil {
		return nil, err
	}

	// Entries are fetched some at a time, so that they wait for memory side by side.
	var fetched [touchAhead]idmap.Entry
	for keys := range slices.Chunk(w.sort(entries), touchAhead) {
		for i, k := range keys {
			fetched[i] = entries[k.place]
		}
		for i := range keys {
			w.add(fetched[i].Digest).set(&fetched[i])
		}
	}
	return w.finish()
}

// sortKey is the top half of an entry's key, and where the entry is.
type sortKey struct{ top, place uint32 }

// sort returns the order of entries. Keys are uniform, so it deals them into buckets of a few, after which each is
// close to its place.
func (l *layout) sort(entries []idmap.Entry) []sortKey {
	keyOf := func(place uint32) uint64 { return l.key(entries[place].Digest) }
	buckets := uint64(len(entries)/2 + 1)

	starts := make([]uint32, buckets+1)
	for i := range entries {
		starts[scale(keyOf(uint32(i)), buckets)+1]++
	}
	for b := range buckets {
		starts[b+1] += starts[b]
	}

	order := make([]sortKey, len(entries))
	for i := range entries {
		key := keyOf(uint32(i))
		next := &starts[scale(key, buckets)]
		order[*next] = sortKey{uint32(key >> 32), uint32(i)}
		*next++
	}

	less := func(a, b sortKey) bool { return a.top < b.top || (a.top == b.top && keyOf(a.place) < keyOf(b.place)) }
	for i := range order {
		for j := i; j > 0 && less(order[j], order[j-1]); j-- {
			order[j], order[j-1] = order[j-1], order[j]
		}
	}
	return order
}
