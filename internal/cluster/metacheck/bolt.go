package metacheck

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
)

// The layout of a bbolt file. The library trusts it: a wrong byte can fault, loop, or panic on a goroutine of its own.
const (
	pageHeader   = 16 // id, flags, number of elements, number of further pages
	elementBytes = 16
	bucketHeader = 16 // root page, sequence; the page itself follows if the root is 0
	metaBytes    = 64

	branchPage, leafPage, metaPage = 1, 2, 4

	pageMin, pageMax = 1 << 10, 1 << 16
	depthMax         = 64
)

var native = binary.NativeEndian

// pair is an element of a leaf.
type pair struct {
	key, value []byte
	bucket     bool
}

type boltFile struct {
	data     []byte
	pageSize uint64
	used     []bool // by page
}

// readBolt returns the pairs of each bucket in order. They are parts of data.
func readBolt(data []byte) (map[string][]pair, error) {
	head, err := latestMeta(data)
	if err != nil {
		return nil, err
	}

	// A meta page has the page size at byte 8, the root page at 16, the number of pages at 40 and its transaction at 48.
	f := boltFile{data: data, pageSize: uint64(native.Uint32(head[8:]))}
	pages := native.Uint64(head[40:])
	if have := uint64(len(data)) / f.pageSize; have < pages {
		return nil, fmt.Errorf("it ends after %d of its %d pages", have, pages)
	}

	f.used = make([]bool, pages)
	top, err := f.tree(nil, native.Uint64(head[16:]), 0)
	if err != nil {
		return nil, err
	}

	buckets := map[string][]pair{}
	for _, b := range top {
		buckets[string(b.key)], err = f.bucket(b)
		if err != nil {
			return nil, fmt.Errorf("bucket %.40q: %w", b.key, err)
		}
	}
	return buckets, nil
}

// latestMeta chooses between the first two pages as bbolt does. A crash can tear one of them.
func latestMeta(data []byte) (latest []byte, err error) {
	// The second page begins at the page size, which is not known yet, so each power of two is tried.
	for at := 0; at <= pageMax && at+pageHeader+metaBytes <= len(data); at = max(2*at, pageMin) {
		m, sum := data[at+pageHeader:][:metaBytes], fnv.New64a()
		_, _ = sum.Write(m[:metaBytes-8]) // a hash takes all
		size := int(native.Uint32(m[8:]))
		misplaced := at != 0 && at != size
		if sum.Sum64() != native.Uint64(m[metaBytes-8:]) || size < pageMin || misplaced {
			continue
		}

		if native.Uint64(data[at:]) != uint64(at/size) || native.Uint16(data[at+8:]) != metaPage {
			return nil, fmt.Errorf("page %d has a wrong header", at/size)
		}
		if latest == nil || native.Uint64(m[48:]) > native.Uint64(latest[48:]) {
			latest = m
		}
	}

	if latest == nil {
		return nil, errors.New("it has no valid header")
	}
	return latest, nil
}

// bucket returns the pairs of a bucket, which has a tree of its own, or one page inline behind its header.
func (f *boltFile) bucket(b pair) (pairs []pair, err error) {
	switch {
	case b.bucket && len(b.value) == bucketHeader:
		pairs, err = f.tree(nil, native.Uint64(b.value), 0)
	case b.bucket && len(b.value) >= bucketHeader+pageHeader && native.Uint64(b.value) == 0:
		page := b.value[bucketHeader:]
		uncounted := native.Uint16(page[10:]) == 0 && len(page) > pageHeader
		if native.Uint64(page) != 0 || uncounted {
			return nil, errors.New("its page has a wrong header")
		}
		pairs, err = f.elements(nil, page, depthMax)
	default:
		return nil, errors.New("it has a wrong header")
	}

	for _, p := range pairs {
		if p.bucket {
			return nil, errors.New("it holds another bucket")
		}
	}
	return pairs, err
}

// tree appends the pairs below a page.
func (f *boltFile) tree(pairs []pair, id uint64, depth int) ([]pair, error) {
	if id < 2 || id >= uint64(len(f.used)) {
		return nil, fmt.Errorf("page %d is out of range", id)
	}

	page := f.data[id*f.pageSize:]
	span := uint64(native.Uint32(page[12:])) + 1
	if native.Uint64(page) != id || id+span > uint64(len(f.used)) {
		return nil, fmt.Errorf("page %d has a wrong header", id)
	}

	for n := id; n < id+span; n++ {
		if f.used[n] {
			return nil, fmt.Errorf("page %d is used twice", n)
		}
		f.used[n] = true
	}
	return f.elements(pairs, page[:span*f.pageSize], depth)
}

// elements relies on bbolt writing keys and values without gaps, which exposes a wrong count, position or size.
func (f *boltFile) elements(pairs []pair, page []byte, depth int) (_ []pair, err error) {
	malformed := func() error { return fmt.Errorf("page %d is malformed", native.Uint64(page)) }
	kind, count := native.Uint16(page[8:]), uint64(native.Uint16(page[10:]))
	next := pageHeader + count*elementBytes
	soundBranch := kind == branchPage && count > 0 && depth != depthMax
	if next > uint64(len(page)) || (kind != leafPage && !soundBranch) {
		return nil, malformed()
	}

	for i := range count {
		at := pageHeader + i*elementBytes
		// A leaf's element has flags, position, key size and value size. A branch's has position, key size and a page id.
		field := func(n uint64) uint64 { return uint64(native.Uint32(page[at+4*n:])) }
		pos := field(1)
		keySize, valueSize := field(2), field(3)
		if kind == branchPage {
			pos = field(0)
			keySize, valueSize = field(1), 0
		}
		if at+pos != next || keySize == 0 || next+keySize+valueSize > uint64(len(page)) {
			return nil, malformed()
		}

		key, value := page[next:][:keySize], page[next+keySize:][:valueSize]
		n := len(pairs)
		next += keySize + valueSize
		if n > 0 && bytes.Compare(pairs[n-1].key, key) >= 0 {
			return nil, malformed()
		}

		if kind == leafPage {
			pairs = append(pairs, pair{key, value, field(0)&1 != 0})
			continue
		}
		pairs, err = f.tree(pairs, native.Uint64(page[at+8:]), depth+1)
		if err != nil {
			return nil, err
		}
		if len(pairs) == n || bytes.Compare(key, pairs[n].key) > 0 {
			return nil, malformed()
		}
	}
	return pairs, nil
}
