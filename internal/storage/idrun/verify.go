package idrun

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
)

// pieceBytes is how much of a run is verified, copied or warmed at once.
const pieceBytes = 256 << 10

// piece reads and checks the file from a position on, which is a multiple of pieceBytes. The damage that it finds is
// noted in the run. Bytes that cannot be read are returned as zeros, which fail every check.
func (r *Run) piece(buffer []byte, at int64) []byte {
	b := buffer[:min(pieceBytes, Bytes(r.info)-at)]
	n, _ := r.file.ReadAt(b, at)
	clear(b[n:])

	for rest := b; len(rest) > 0; {
		size := lineBytes
		switch {
		case at == 0:
			if !bytes.HasPrefix(rest, encodeHeader(&r.info)) {
				_ = r.damaged("its header is not sound")
			}
		case at < r.pageAt:
			number := uint64(at-headerBytes) / lineBytes
			if _, sound := (*line)(rest).probe(&mask{}, r.salt+number); !sound {
				r.flawed.Store(true)
			}
		default:
			size = pageBytes
			_, _ = r.count(rest[:size], (at-r.pageAt)/pageBytes)
		}
		rest, at = rest[size:], at+int64(size)
	}
	return b
}

func (r *Run) pieceBuffer() []byte { return make([]byte, min(pieceBytes, Bytes(r.info))) }

// Verify reads the whole run. Its error wraps ErrDamaged, or ErrFilter if only lines are damaged.
func (r *Run) Verify() error {
	buffer := r.pieceBuffer()
	for at := int64(0); at < Bytes(r.info) && r.Damage() == nil; at += pieceBytes {
		r.piece(buffer, at)
	}

	if r.Damage() == nil && r.Flawed() {
		return fmt.Errorf("%s: %w", r.name, ErrFilter)
	}
	return r.Damage()
}

// Scrub verifies the next piece that it has not read since Doubt or since the run was opened, and returns its size: 0
// if there is none. A run that this process has written counts as read. One call at a time.
func (r *Run) Scrub() int64 {
	at := r.scrubbed.Load()
	if at >= Bytes(r.info) {
		return 0
	}

	// The descriptor would hide a lost file until the next start.
	if at == 0 && r.dir != nil {
		if _, err := r.dir.fs.Stat(r.name); errors.Is(err, fs.ErrNotExist) {
			_ = r.damaged("its file is gone")
		}
	}

	n := int64(len(r.piece(r.pieceBuffer(), at)))
	r.scrubbed.CompareAndSwap(at, at+n)
	return n
}

// Doubt makes Scrub begin again.
func (r *Run) Doubt() { r.scrubbed.Store(0) }

// Warm brings the next piece of the filter into the page cache, and returns false if none is left. Reading it in order
// is far quicker than the page faults of searches.
func (r *Run) Warm() bool {
	at := r.warmed.Load()
	if at >= r.pageAt {
		return false
	}

	r.piece(r.pieceBuffer(), at)
	r.mapping.Load(at, min(pieceBytes, r.pageAt-at))
	r.warmed.CompareAndSwap(at, at+pieceBytes)
	return true
}

// Cool makes Warm begin again.
func (r *Run) Cool() { r.warmed.Store(0) }

// Reader returns the Bytes of the file, and never fails. Whether they were sound, Damage tells afterwards.
func (r *Run) Reader() io.Reader { return &reader{run: r, buffer: r.pieceBuffer()} }

type reader struct {
	run          *Run
	buffer, rest []byte
	at           int64
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	if len(r.rest) == 0 {
		if r.at >= Bytes(r.run.info) {
			return 0, io.EOF
		}
		r.rest = r.run.piece(r.buffer, r.at)
		r.at += pieceBytes
	}

	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}
