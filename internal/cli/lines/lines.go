// Package lines splits a stream into lines of bounded length, as editors and shells of any system save them: with a
// byte order mark, in UTF-16 or UTF-32, or with CRLF line ends. No byte is ever replaced.
package lines

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"unicode/utf8"
)

// Mode says how much of the input may be taken for encoding instead of content.
type Mode int

const (
	// Plain input is usually text but may be any bytes. Whatever is not passed on as it came is reported once.
	Plain Mode = iota
	// Text input is known to be text; a carriage return alone ends a line too.
	Text
	// Raw input is split at line feeds and otherwise left alone.
	Raw
)

// bufferSize is the usual size of a read buffer, and readMin the least room that a read is given.
const (
	bufferSize = 256 << 10
	readMin    = 4 << 10
)

var utf8BOM = []byte("\xef\xbb\xbf")

// TooLongError is returned as soon as a line is known to exceed the limit; the rest of it is not read.
type TooLongError struct{ Max int }

// Error implements error.
func (e *TooLongError) Error() string { return fmt.Sprintf("longer than %d bytes", e.Max) }

// Reader reads lines. It is not safe for concurrent use.
type Reader struct {
	src    io.Reader
	mode   Mode
	max    int
	notice func(string)

	buf     []byte // read and not yet returned
	scanned int    // buf[:scanned] holds no line end
	err     error  // of src, due when buf has no whole line left
	started bool
	afterCR bool // the last line ended at a carriage return, so a line feed that follows belongs to it
	number  int64

	sawBOM, sawCRLF, sawCR, sawBinary bool

	converted atomic.Pointer[encoding]
	loneCR    atomic.Bool // a carriage return alone has ended a line
}

// NewReader returns a Reader of lines of at most limit bytes. notice is called in mode Plain only.
func NewReader(src io.Reader, mode Mode, limit int, notice func(string)) *Reader {
	return &Reader{src: src, mode: mode, max: limit, notice: notice}
}

// Number is the number of the line that Next last returned or failed at, counted from 1.
func (r *Reader) Number() int64 { return r.number }

// Ready reports whether Next can return without reading.
func (r *Reader) Ready() bool { return r.err != nil || r.end() >= 0 }

// Next returns the next line without its line end, or io.EOF. The line is the caller's to keep. A line cut short by a
// read error is not returned.
func (r *Reader) Next() ([]byte, error) {
	r.number++
	if !r.started {
		r.started = true
		r.detect()
	}

	for {
		if at := r.end(); at >= 0 {
			r.afterCR = r.buf[at] == '\r'
			return r.take(at, 1)
		}
		switch {
		case len(r.buf) > r.max+1: // one more for the CR of a CRLF
			return nil, &TooLongError{r.max}
		case errors.Is(r.err, io.EOF) && len(r.buf) > 0:
			return r.take(len(r.buf), 0)
		case r.err != nil:
			return nil, r.err
		}
		r.fill()
	}
}

// end is the position of the first line end in buf, or -1.
func (r *Reader) end() int {
	// A line feed directly after a carriage return is the rest of a CRLF, and ends no line of its own.
	if r.afterCR && len(r.buf) > 0 {
		if r.buf[0] != '\n' {
			r.loneCR.Store(true)
		}
		r.buf = bytes.TrimPrefix(r.buf, []byte("\n"))
		r.afterCR = false
	}

	rest := r.buf[r.scanned:]
	at := bytes.IndexByte(rest, '\n')
	if r.mode == Text {
		if at >= 0 {
			rest = rest[:at]
		}
		if cr := bytes.IndexByte(rest, '\r'); cr >= 0 {
			at = cr
		}
	}

	if at < 0 {
		r.scanned = len(r.buf)
		return -1
	}
	r.scanned += at
	return r.scanned
}

// fill reads once. Buffers are never reused, since returned lines point into them.
func (r *Reader) fill() {
	if n := len(r.buf); cap(r.buf)-n < readMin {
		size := max(bufferSize, 4*n)
		if 8*n > r.max { // close to the limit: grow one last time, to hold the longest line
			size = r.max + bufferSize
		}
		r.buf = append(make([]byte, 0, size), r.buf...)
	}

	n, err := r.src.Read(r.buf[len(r.buf):cap(r.buf)])
	r.buf, r.err = r.buf[:len(r.buf)+n], err
}

// take returns the first n bytes of buf as a line, and drops the skip bytes of its line end.
func (r *Reader) take(n, skip int) ([]byte, error) {
	line := r.buf[:n:n]
	r.buf, r.scanned = r.buf[n+skip:], 0

	switch r.mode {
	case Text:
		line = bytes.TrimPrefix(line, utf8BOM) // files that were concatenated have one each
	case Plain:
		line = r.plain(line)
	}
	if len(line) > r.max {
		return nil, &TooLongError{r.max}
	}
	return line, nil
}

func (r *Reader) plain(line []byte) []byte {
	line, crlf := bytes.CutSuffix(line, []byte("\r"))
	if !r.sawBinary && !utf8.Valid(line) {
		r.once(&r.sawBinary, "is not UTF-8 (Latin-1, UTF-16 or binary?); its bytes are kept as they are")
	}
	if !r.sawBinary && bytes.IndexByte(line, 0) >= 0 {
		r.once(&r.sawBinary, "holds a zero byte (UTF-16 or UTF-32 without a byte order mark, or binary?); its bytes are "+
			"kept as they are; iconv converts text to UTF-8")
	}
	if !r.sawCR && bytes.IndexByte(line, '\r') >= 0 {
		r.once(&r.sawCR, "holds a carriage return, which is kept: only a line feed ends a line")
	}
	if crlf {
		r.once(&r.sawCRLF, "ends in CRLF or CR; a carriage return at the end of a line is left out (--raw keeps it)")
	}

	// Files that were concatenated have one each. In a key it would make a repeat's message id differ.
	line, marked := bytes.CutPrefix(line, utf8BOM)
	if marked {
		r.once(&r.sawBOM, "begins with a byte order mark; such marks are left out (--raw keeps them)")
	}
	return line
}

func (r *Reader) once(seen *bool, text string) {
	if !*seen {
		*seen = true
		r.notice(fmt.Sprintf("line %d %s", r.number, text))
	}
}
