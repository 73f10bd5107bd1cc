package lines

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

// Errors for input that begins in one encoding and does not go on in it.
var (
	ErrUTF16 = errors.New("the input begins as UTF-16, but this line is not valid UTF-16; save it as UTF-8")
	ErrUTF32 = errors.New("the input begins as UTF-32, but this line is not valid UTF-32; save it as UTF-8")
)

// encoding is a form of Unicode with code units of several bytes.
type encoding struct {
	name    string // as iconv knows it
	width   int
	order   binary.ByteOrder
	invalid error
}

// UTF-32 comes first, because its byte order mark begins with that of UTF-16.
var encodings = []encoding{
	{"UTF-32LE", 4, binary.LittleEndian, ErrUTF32}, {"UTF-32BE", 4, binary.BigEndian, ErrUTF32},
	{"UTF-16LE", 2, binary.LittleEndian, ErrUTF16}, {"UTF-16BE", 2, binary.BigEndian, ErrUTF16},
}

// unit returns code unit i of b, or -1 if b ends before it.
func (e *encoding) unit(b []byte, i int) rune {
	switch {
	case len(b) < (i+1)*e.width:
		return -1
	case e.width == 2:
		return rune(e.order.Uint16(b[2*i:]))
	}
	return rune(e.order.Uint32(b[4*i:]))
}

// detect looks at the first bytes for a byte order mark, UTF-16 or UTF-32. It does not wait for more than one line.
func (r *Reader) detect() {
	if r.mode == Raw {
		return
	}

	need := func() int {
		if bytes.Contains(r.buf, []byte{0, 0}) {
			return 8 // two units of UTF-32
		}
		return 4
	}
	for len(r.buf) < need() && r.err == nil && bytes.IndexByte(r.buf, '\n') < 0 {
		r.fill()
	}

	say := func(text string) {
		if r.mode == Plain {
			r.notice(text)
		}
	}
	if rest, ok := bytes.CutPrefix(r.buf, utf8BOM); ok {
		r.buf = rest
		say("the byte order mark before line 1 is left out (--raw keeps it)")
		return
	}

	// Without a byte order mark, two printable ASCII characters suggest an encoding. Text is then converted, whereas
	// Plain input may be binary, and only gets a warning.
	for i := range encodings {
		e := &encodings[i]
		switch first := e.unit(r.buf, 0); {
		case first == 0xfeff && (r.mode == Text || e.likeText(r.buf[e.width:])):
			say("the input is " + e.name + " and is converted to UTF-8 (--raw keeps its bytes)")
			r.decode(r.buf[e.width:], e)
		case !printable(first) || !printable(e.unit(r.buf, 1)):
			continue
		case r.mode == Text:
			r.decode(r.buf, e)
		default:
			r.sawBinary = true
			say(fmt.Sprintf("warning: the input looks like %s without a byte order mark; its bytes are kept as they are "+
				"(to convert it: iconv -f %[1]s -t UTF-8)", e.name))
		}
		return
	}
}

func printable(c rune) bool { return (c >= ' ' && c <= '~') || c == '\n' || c == '\r' || c == '\t' }

// likeText distinguishes text from binary data that happens to begin with the bytes of a byte order mark.
func (e *encoding) likeText(b []byte) bool {
	if e.width == 4 {
		return len(b) == 0 || (e.unit(b, 0) > 0 && utf8.ValidRune(e.unit(b, 0)))
	}

	// UTF-16 is believed if it has a line feed as a whole unit, or else begins with ASCII and has no such byte at all.
	if e.unit(b, 0) == 0 {
		return false
	}
	for i := range len(b) / 2 {
		if e.unit(b, i) == '\n' {
			return true
		}
	}
	return len(b)%2 == 0 && printable(e.unit(b, 0)) && bytes.IndexByte(b, '\n') < 0
}

// decode converts the rest of the input from e, beginning with head, which has been read already.
func (r *Reader) decode(head []byte, e *encoding) {
	r.src = &decoder{encoding: e, src: r.src, in: head, err: r.err}
	r.buf, r.err = nil, nil
	r.converted.Store(e)
}

// Filters returns the shell commands that turn the input read so far into the same lines in UTF-8, each ended by a line
// feed, so that tools such as tail count and cut them correctly. Any goroutine may call it.
func (r *Reader) Filters() (commands []string) {
	if e := r.converted.Load(); e != nil {
		commands = append(commands, "iconv -f "+e.name+" -t UTF-8")
	}
	if r.loneCR.Load() {
		commands = append(commands, `perl -pe 's/\r\n?/\n/g'`)
	}
	return commands
}

// decoder converts to UTF-8. Unlike the decoders of x/text it fails where they would substitute U+FFFD.
type decoder struct {
	*encoding
	src io.Reader
	in  []byte
	err error
}

// Read needs room for one character.
func (u *decoder) Read(p []byte) (int, error) {
	for {
		n := 0
		for len(u.in) >= u.width && len(p)-n >= utf8.UTFMax {
			c, size := u.unit(u.in, 0), u.width
			if u.width == 2 && utf16.IsSurrogate(c) {
				if len(u.in) < 4 {
					break
				}
				c, size = utf16.DecodeRune(c, u.unit(u.in, 1)), 4
				if c == utf8.RuneError {
					return n, u.invalid
				}
			}
			if !utf8.ValidRune(c) {
				return n, u.invalid
			}
			n += utf8.EncodeRune(p[n:], c)
			u.in = u.in[size:]
		}

		switch {
		case n > 0:
			return n, nil
		case errors.Is(u.err, io.EOF) && len(u.in) > 0:
			return 0, u.invalid
		case u.err != nil:
			return 0, u.err
		}

		// Nothing could be converted, so read more. p is still empty, and serves as the buffer.
		n, u.err = u.src.Read(p)
		u.in = append(u.in, p[:n]...)
	}
}
