package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"sync"

	"sekali/internal/blob"
	"sekali/internal/storage/store"
)

// Source is a finished backup of which all files are there.
type Source struct {
	Manifest *Manifest
	Size     int64 // of all files

	at    Location
	sizes map[string]int64
}

// Open reads the manifest and lists the files. Its error is ErrNone or ErrDamaged if one of them is missing.
func (l Location) Open(ctx context.Context) (*Source, error) {
	b, err := l.get(ctx, store.ManifestFile, 0, -1)
	if errors.Is(err, blob.ErrNotFound) {
		err = ErrNone
	}
	s := &Source{at: l}
	if err == nil {
		s.Manifest, err = decodeManifest(b)
	}
	if err == nil {
		s.sizes, err = l.sizes(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("backup: %s: %w", l, err)
	}

	for _, e := range s.Manifest.files {
		size, there := s.sizes[e.name]
		if !there {
			return nil, fmt.Errorf("backup: %s: %w: %s is missing", l, ErrDamaged, e.name)
		}
		s.Size += size
	}
	return s, nil
}

// sizes lists the objects by their names within the backup.
func (l Location) sizes(ctx context.Context) (map[string]int64, error) {
	objects, err := l.Bucket.List(ctx, l.Prefix)
	sizes := make(map[string]int64, len(objects))
	for _, o := range objects {
		sizes[o.Name[len(l.Prefix):]] = o.Size
	}
	return sizes, err
}

func (l Location) get(ctx context.Context, name string, off, n int64) (b []byte, err error) {
	if n == 0 {
		return nil, nil
	}

	err = l.persist(ctx, func() (err error) {
		b, err = l.Bucket.Get(ctx, l.Prefix+name, off, n)
		return err
	})
	return b, err
}

// Files calls put with the content of each file for which wanted holds, its parts joined. put must read to the end,
// where the error is ErrDamaged if the checksum is wrong.
func (s *Source) Files(ctx context.Context, wanted func(name string) bool, put func(string, io.Reader) error) error {
	d := &download{from: s.at, hash: sha256.New()}
	defer d.wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.ctx = ctx

	for _, e := range s.Manifest.files {
		size := s.sizes[e.name]

		// An empty file gets one piece too, so that put is called for it and its checksum is compared.
		for off := int64(0); (off == 0 || off < size) && wanted(wholeName(e.name)); off += partLen {
			d.pieces = append(d.pieces, &piece{entry: e, off: off, n: min(size-off, partLen), last: off+partLen >= size})
		}
	}

	// Each put reads the pieces of one file, which takes them off the list.
	for len(d.pieces) > 0 {
		d.file = wholeName(d.pieces[0].name)
		if err := put(d.file, d); err != nil {
			return err
		}
	}
	return nil
}

// piece is what one request fetches.
type piece struct {
	entry
	off, n int64
	last   bool // of its entry

	fetch func() ([]byte, error) // set once it is begun
}

// download reads the files of a backup in their order, some pieces ahead.
type download struct {
	from   Location
	ctx    context.Context
	wg     sync.WaitGroup
	pieces []*piece // not yet read
	file   string   // that Read reads
	rest   []byte
	hash   hash.Hash
}

func (d *download) Read(b []byte) (int, error) {
	for len(d.rest) == 0 {
		if len(d.pieces) == 0 || wholeName(d.pieces[0].name) != d.file {
			return 0, io.EOF
		}
		if err := d.advance(); err != nil {
			return 0, err
		}
	}

	n := copy(b, d.rest)
	d.rest = d.rest[n:]
	return n, nil
}

// advance waits for the next piece and makes it d.rest. With the last piece of an entry it compares the checksum.
func (d *download) advance() error {
	d.fetchAhead()
	p := d.pieces[0]
	b, err := p.fetch()
	if errors.Is(err, io.EOF) { // a closed connection must not pass for the end of the file
		err = fmt.Errorf("%s: %w", p.name, io.ErrUnexpectedEOF)
	}
	if err != nil {
		return err
	}

	d.hash.Write(b)
	if p.last {
		if sum(d.hash.Sum(nil)) != p.sum {
			return fmt.Errorf("%w: %s has the wrong checksum", ErrDamaged, p.name)
		}
		d.hash.Reset()
	}

	d.pieces[0] = nil
	d.pieces = d.pieces[1:]
	d.rest = b
	return nil
}

// fetchAhead begins the requests for the next pieces, within the limits on requests and on memory. With Serial it only
// prepares them, and advance makes each in turn.
func (d *download) fetchAhead() {
	bytes := int64(0)
	for _, p := range d.pieces[:min(len(d.pieces), requestsMax)] {
		bytes += p.n
		if bytes > largeMax*partLen {
			return
		}
		if p.fetch != nil {
			continue
		}

		p.fetch = sync.OnceValues(func() ([]byte, error) { return d.from.get(d.ctx, p.name, p.off, p.n) })
		if !d.from.Serial {
			d.wg.Go(func() { _, _ = p.fetch() }) // advance gets the same result
		}
	}
}
