package tierformat

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"sekali/internal/blob"
)

const rootMagic = "SKTIERM2"

// Root is a manifest as it is stored. It lists the newest objects itself and names pages for the others, so that an
// upload neither reads nor writes the whole history. Without pages it has the encoding that 0.3.0 reads.
type Root struct {
	Start int64 // the first page may list objects below it, which do not count
	Pages []Page
	Tail  Manifest // begins where the last page ends, and then has at least one object
}

// Page names a manifest of the offsets from the end of the page before it up to Next.
type Page struct {
	Next, Seq int64
	Hash      uint64
	Objects   int32
}

// Name returns the name of the page's object.
func (p Page) Name(id ID) string {
	return Name{ID: id, Suffix: PageSuffix, Seq: p.Seq, Tag: p.Hash}.String()
}

// Root returns a root that lists all objects itself.
func (m Manifest) Root() Root { return Root{Start: m.Start, Tail: m} }

// Encode returns the name and the content of the object, for an upload that began at a sequence number.
func (r Root) Encode(seq int64) (name string, b []byte) {
	b = r.Tail.Encode()
	if len(r.Pages) > 0 {
		b = encode(rootMagic, r.Start, uint32(len(r.Pages)), r.Pages, b)
	}
	return Name{ID: r.Tail.ID, Suffix: ManifestSuffix, Seq: seq, Tag: xxhash.Sum64(b)}.String(), b
}

// DecodeRoot verifies b against the name that it has in the bucket.
func DecodeRoot(name string, b []byte) (r Root, _ error) {
	n, ok := ParseName(name)
	d := newDecoder(b, rootMagic, n.Tag)
	if !d.ok { // a root without pages is a plain manifest
		m, err := DecodeManifest(name, b)
		return m.Root(), err
	}

	d.read(&r.Start)
	r.Pages = readList[Page](d)
	var magic [len(manifestMagic)]byte
	d.read(&magic)
	ok = ok && string(magic[:]) == manifestMagic && r.Tail.decode(d, n.ID)

	next := r.Start
	for _, p := range r.Pages {
		ok = ok && p.Next > next && p.Seq >= 0
		next = p.Next
	}
	if !ok || r.Start < 0 || len(r.Pages) == 0 || len(r.Tail.Objects) == 0 || r.Tail.Start != next {
		return Root{}, damaged(name)
	}
	return r, nil
}

// Load returns the manifest of the offsets in [start, end), and downloads only the pages that have some of them.
func (r Root) Load(ctx context.Context, bucket Getter, start, end int64) (Manifest, error) {
	start = max(start, r.Start)
	if start >= min(end, r.Tail.Start) {
		return r.Tail.Within(start, end), nil
	}

	m := Manifest{ID: r.Tail.ID, Start: start, End: start}
	for _, p := range r.Pages {
		if p.Next <= start || m.End >= end {
			continue
		}
		page, err := p.load(ctx, bucket, m.ID, m.End)
		if err != nil {
			return Manifest{}, err
		}
		m.extend(page.Within(m.End, end))
	}
	if end > r.Tail.Start {
		m.extend(r.Tail.Within(m.End, end))
	}

	if !m.valid() {
		return Manifest{}, fmt.Errorf("the pages below %s do not fit together: %w", m.ID.Prefix(), ErrDamaged)
	}
	return m, nil
}

// load verifies that the page has the offsets from one on. A root that lacks a page counts as damaged.
func (p Page) load(ctx context.Context, bucket Getter, id ID, from int64) (m Manifest, _ error) {
	b, err := bucket.Get(ctx, p.Name(id), 0, -1)
	if errors.Is(err, blob.ErrNotFound) {
		err = fmt.Errorf("a manifest is %w: %w", ErrDamaged, err)
	}
	if err != nil {
		return m, err
	}

	m, err = DecodeManifest(p.Name(id), b)
	if err == nil && (m.Start > from || m.End != p.Next) {
		err = damaged(p.Name(id))
	}
	return m, err
}

// extend appends a manifest that begins where m ends.
func (m *Manifest) extend(next Manifest) {
	m.Objects = append(m.Objects, next.Objects...)
	m.End = next.End
	m.BeginEpoch(-1, next.Start)
	for _, e := range next.Epochs {
		m.BeginEpoch(e.Epoch, e.Start)
	}
}

// Within returns a root that has only the offsets in [start, end). It makes requests only if the end lies in a page, as
// it may after a restore.
func (r Root) Within(ctx context.Context, bucket Getter, start, end int64) (Root, error) {
	if start >= r.Tail.Start || end <= r.Tail.Start {
		m, err := r.Load(ctx, bucket, start, end)
		return m.Root(), err
	}

	pages := slices.DeleteFunc(slices.Clone(r.Pages), func(p Page) bool { return p.Next <= start })
	return Root{max(start, r.Start), pages, r.Tail.Within(start, end)}, nil
}

// Fold moves all objects but the newest into pages of at most pageObjects, and gives the new pages to put. It first
// fills up the last page, so that a reader of the whole history makes few requests.
func (r Root) Fold(ctx context.Context, bucket Getter, seq int64, pageObjects int, put func(string, []byte) error,
) (Root, error) {
	pages := slices.Clone(r.Pages)
	if n := len(pages); n > 0 && int(pages[n-1].Objects) < pageObjects {
		pages = pages[:n-1] // its objects are loaded and paged again
	}

	from := r.Start
	if n := len(pages); n > 0 {
		from = pages[n-1].Next
	}

	m, err := r.Load(ctx, bucket, from, r.Tail.End)
	if err != nil {
		return r, err
	}

	for objects := range slices.Chunk(m.Objects[:len(m.Objects)-1], pageObjects) {
		page := m.Within(from, objects[len(objects)-1].Next)
		page.Nonce = r.Tail.Nonce

		encoded := page.Encode()
		entry := Page{page.End, seq, xxhash.Sum64(encoded), int32(len(objects))}
		if err := put(entry.Name(m.ID), encoded); err != nil {
			return r, err
		}

		pages = append(pages, entry)
		from = page.End
	}

	tail := m.Within(from, m.End)
	tail.Nonce = r.Tail.Nonce
	return Root{r.Start, pages, tail}, nil
}
