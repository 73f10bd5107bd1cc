package lines

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

// ErrUTF16 is returned for input that begins as UTF-16 and does not go on so.
var ErrUTF16 = errors.New("the input begins as UTF-16, but this line is not valid UTF-16; save it as UTF-8")

// detect looks at the first bytes for a byte order mark or UTF-16. It does not wait for more than one line.
func (r *Reader) detect() {
	if r.mode == Raw {
		return
	}
	for len(r.buf) < 4 && r.err == nil && bytes.IndexByte(r.buf, '\n') < 0 {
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
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		switch {
		case len(r.buf) >= 2 && order.Uint16(r.buf) == 0xfeff && (r.mode == Text || likeUTF16(r.buf[2:], order)):
			say("the input is UTF-16 and is converted to UTF-8 (--raw keeps its bytes)")
			r.decode(r.buf[2:], order)
			return
		case len(r.buf) < 4 || !printable(order.Uint16(r.buf)) || !printable(order.Uint16(r.buf[2:])):
		case r.mode == Text:
			r.decode(r.buf, order)
			return
		default:
			say("the input looks like UTF-16 without a byte order mark; its bytes are kept as they are " +
				"(to convert it: iconv -f UTF-16 -t UTF-8)")
		}
	}
}

func printable(unit uint16) bool { return unit >= ' ' && unit <= '~' }

// likeUTF16 distinguishes text from binary data that happens to begin with the bytes of a byte order mark.
func likeUTF16(b []byte, order binary.ByteOrder) bool {
	for i := 0; i+1 < len(b); i += 2 {
		if order.Uint16(b[i:]) == '\n' {
			return true
		}
	}
	return len(b) >= 2 && len(b)%2 == 0 && printable(order.Uint16(b)) && bytes.IndexByte(b, '\n') < 0
}

func (r *Reader) decode(head []byte, order binary.ByteOrder) {
	r.src = &utf16Reader{src: r.src, order: order, in: head, err: r.err}
	r.buf, r.err = nil, nil
}

// utf16Reader converts to UTF-8. Unlike the decoders of x/text it fails where they would substitute U+FFFD.
type utf16Reader struct {
	src   io.Reader
	order binary.ByteOrder
	in    []byte
	err   error
}

// Read needs room for one character.
func (u *utf16Reader) Read(p []byte) (int, error) {
	for {
		n := 0
		for len(u.in) >= 2 && len(p)-n >= utf8.UTFMax {
			c, size := rune(u.order.Uint16(u.in)), 2
			if utf16.IsSurrogate(c) {
				if len(u.in) < 4 {
					break
				}
				if c, size = utf16.DecodeRune(c, rune(u.order.Uint16(u.in[2:]))), 4; c == utf8.RuneError {
					return n, ErrUTF16
				}
			}
			n += utf8.EncodeRune(p[n:], c)
			u.in = u.in[size:]
		}
		switch {
		case n > 0:
			return n, nil
		case errors.Is(u.err, io.EOF) && len(u.in) > 0:
			return 0, ErrUTF16
		case u.err != nil:
			return 0, u.err
		}
		n, u.err = u.src.Read(p)
		u.in = append(u.in, p[:n]...)
	}
}
