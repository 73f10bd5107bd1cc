package idrun

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"sync/atomic"

	"sekali/internal/storage/idmap"
	"sekali/internal/vfs"
)

// smallFilterBytes is the size up to which a page fault in a filter reads the pages around it too. A few thousand ids
// touch every page of such a filter. If the kernel has evicted it, writes would wait for those pages one by one. A
// larger filter may not fit into memory, where reading ahead would only push out other pages.
const smallFilterBytes = 4 << 20

// Run is an open run. Its filter is mapped, so that it takes page cache and no memory of the process. Its pages are
// read, because a page fault would hold one of Go's processors while it waits for the disk. Any goroutine may use it.
type Run struct {
	layout
	info    idmap.RunInfo
	name    string
	file    vfs.File
	mapping *vfs.Mapping

	dir   *Dir // nil: it was opened by itself
	users int  // under Dir.mu

	damage atomic.Pointer[error]
	flawed atomic.Bool // a line of the filter is not sound
	blind  atomic.Bool // the mapping could not be read, and is not tried again

	scrubbed, warmed atomic.Int64 // positions
}

func damage(name, what string) error { return fmt.Errorf("%s: %w: %s", name, ErrDamaged, what) }

// Open opens a listed run. The error wraps ErrDamaged if the file is missing, or has another size or header.
func Open(fsys vfs.FS, dir string, info idmap.RunInfo) (*Run, error) {
	return open(fsys, path.Join(dir, idmap.RunName(info.Number)), &info)
}

// OpenFile opens a run by its own header, which has no dates and no serial.
func OpenFile(fsys vfs.FS, name string) (*Run, error) { return open(fsys, name, nil) }

func open(fsys vfs.FS, name string, listed *idmap.RunInfo) (*Run, error) {
	file, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if err != nil {
		return nil, err
	}

	r := &Run{name: name, file: file, users: 1}
	err = r.readHeader(listed)
	if err == nil {
		r.mapping, err = file.Map(r.pageAt)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}

	if r.pageAt > smallFilterBytes {
		r.mapping.Scatter()
	}
	return r, nil
}

func (r *Run) readHeader(listed *idmap.RunInfo) error {
	size, err := r.file.Size()
	if err != nil {
		return err
	}

	header := make([]byte, headerBytes)
	if _, err := r.file.ReadAt(header, 0); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	r.info = decodeHeader(header)
	if !r.info.Plausible() || r.info.Pages < homesFor(r.info.IDs) || !bytes.Equal(header, encodeHeader(&r.info)) {
		return damage(r.name, "its header is not sound")
	}

	if listed != nil {
		if !bytes.Equal(header, encodeHeader(listed)) {
			return damage(r.name, "it is not the run that is listed")
		}
		r.info = *listed
	}
	if want := Bytes(r.info); size != want {
		return damage(r.name, fmt.Sprintf("it has %d bytes, not %d", size, want))
	}

	r.layout = layoutOf(&r.info)
	return nil
}

// Close ends one use of the run, and frees it after the last.
func (r *Run) Close() {
	if r.dir == nil || r.dir.leave(r) {
		_ = r.mapping.Unmap() // nothing was written, so nothing can be lost
		_ = r.file.Close()
	}
}

// Info describes the run.
func (r *Run) Info() idmap.RunInfo { return r.info }

// Damage returns the first error that has wrapped ErrDamaged, or nil. Searches go on in the other pages.
func (r *Run) Damage() error {
	if err := r.damage.Load(); err != nil {
		return *err
	}
	return nil
}

// Flawed reports whether damage to the filter was found. A merge, even of this run alone, makes a new one.
func (r *Run) Flawed() bool { return r.flawed.Load() }

func (r *Run) damaged(what string) error {
	err := damage(r.name, what)
	r.damage.CompareAndSwap(nil, &err)
	return err
}

// readPages fills b from a page on, unchecked. What the disk cannot read is damage.
func (r *Run) readPages(b []byte, first int64) error {
	if n, err := r.file.ReadAt(b, r.pageAt+first*pageBytes); n < len(b) {
		return r.damaged(fmt.Sprintf("page %d: %v", first+int64(n/pageBytes), err))
	}
	return nil
}

// count checks a page and returns how many entries it has.
func (r *Run) count(page []byte, number int64) (int, error) {
	n, sound := r.checkPage(page, number)
	if !sound {
		return 0, r.damaged(fmt.Sprintf("page %d fails its check", number))
	}
	return n, nil
}

// cursorPages is how many pages a cursor reads at once.
const cursorPages = 16

// cursor reads the entries of a run in order.
type cursor struct {
	run    *Run
	buffer []byte
	rest   []byte // the entries of the current page, from the current one on
	next   int64  // the number of the next page
}

// fill reads on until rest has an entry or the run is at its end.
func (c *cursor) fill() error {
	pages := c.run.info.Pages
	if c.buffer == nil {
		c.buffer = make([]byte, min(cursorPages, pages)*pageBytes)
	}

	for ; len(c.rest) == 0 && c.next < pages; c.next++ {
		if c.next%cursorPages == 0 {
			if err := c.run.readPages(c.buffer[:min(cursorPages, pages-c.next)*pageBytes], c.next); err != nil {
				return err
			}
		}

		page := c.buffer[c.next%cursorPages*pageBytes:][:pageBytes]
		n, err := c.run.count(page, c.next)
		if err != nil {
			return err
		}
		c.rest = page[:n*entryBytes]
	}
	return nil
}

// Each calls fn with every entry, in the order of the file, until a page is damaged or fn fails.
func (r *Run) Each(fn func(idmap.Entry) error) error {
	for c := (cursor{run: r}); ; c.rest = c.rest[entryBytes:] {
		if err := c.fill(); err != nil || len(c.rest) == 0 {
			return err
		}
		if err := fn(entryAt(c.rest, 0).get()); err != nil {
			return err
		}
	}
}
