// Package lines splits a stream into lines of bounded length, as editors and shells of any system save them: with a
// byte order mark, in UTF-16, or with CRLF line ends. No byte is ever replaced.
package lines

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"sekali/internal/base/textfile"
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

	utf16  atomic.Bool // src is converted from UTF-16
	loneCR atomic.Bool // a carriage return alone has ended a line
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
		r.readMark()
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

// Filters returns the shell commands that turn the input read so far into the same lines in UTF-8, each ended by a line
// feed, so that tools such as tail count and cut them correctly. Any goroutine may call it.
func (r *Reader) Filters() (commands []string) {
	if r.utf16.Load() {
		commands = append(commands, "iconv -f UTF-16 -t UTF-8")
	}
	if r.loneCR.Load() {
		commands = append(commands, `perl -pe 's/\r\n?/\n/g'`)
	}
	return commands
}

// readMark follows a byte order mark at the start. Only UTF-16 goes through the library's decoder, which would hold
// back a first line of one character until more input comes.
func (r *Reader) readMark() {
	if r.mode == Raw {
		return
	}
	for len(r.buf) < len(utf8BOM) && r.err == nil && bytes.IndexByte(r.buf, '\n') < 0 {
		r.fill()
	}

	notice := ""
	switch {
	case bytes.HasPrefix(r.buf, utf8BOM):
		r.buf = r.buf[len(utf8BOM):]
		notice = "the byte order mark before line 1 is left out (--raw keeps it)"
	case bytes.HasPrefix(r.buf, []byte("\xff\xfe")), bytes.HasPrefix(r.buf, []byte("\xfe\xff")):
		r.src = transform.NewReader(io.MultiReader(bytes.NewReader(r.buf), r.src), unicode.BOMOverride(transform.Nop))
		r.buf, r.err = nil, nil
		r.utf16.Store(true)
		notice = "the input is UTF-16 and is converted to UTF-8 (--raw keeps its bytes)"
	}
	if notice != "" && r.mode == Plain {
		r.notice(notice)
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

	if r.utf16.Load() {
		if err := textfile.Check(string(line)); err != nil {
			return nil, err
		}
	}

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
	if !r.sawBinary && (!utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0) {
		r.once(&r.sawBinary, "is stored as it is, but "+textfile.Check(string(line)).Error())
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
