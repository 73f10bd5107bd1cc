// Package respell writes JSON in one spelling, whichever library wrote it first. The bytes of a key choose its
// partition and decide its compaction, so equal keys must be equal bytes.
//
// Every function takes one valid JSON value in UTF-8, in which names may repeat and surrogates may lack their pair. Its
// result may be the argument itself. Repeated requests are compared by these results, so they must never change.
package respell

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Compact removes the white space between tokens.
func Compact(v []byte) []byte { return style{}.apply(v) }

// Value is Compact, and escapes only what JSON demands. Numbers keep their digits.
func Value(v []byte) []byte { return style{strings: true}.apply(v) }

// Key writes what Jackson does, and with it the Confluent REST Proxy. Beyond Value, a character past U+FFFF is two
// escapes, and a number with a fraction or an exponent is written as a Java double.
func Key(v []byte) []byte { return style{strings: true, java: true}.apply(v) }

type style struct{ strings, java bool }

func (s style) apply(v []byte) []byte {
	if !s.java && !bytes.ContainsAny(v, " \t\r\n\\") {
		return v
	}

	out := make([]byte, 0, len(v))
	for len(v) > 0 {
		switch c := v[0]; {
		case c == '"':
			out, v = s.appendString(append(out, c), v[1:])
		case c <= ' ':
			v = v[1:]
		case s.java && (c == '-' || ('0' <= c && c <= '9')):
			rest := bytes.TrimLeft(v, "+-.0123456789eE")
			out, v = append(out, javaNumber(string(v[:len(v)-len(rest)]))...), rest
		default:
			out, v = append(out, c), v[1:]
		}
	}
	return out
}

// appendString takes the text behind an opening quote, and returns that behind the closing one.
func (s style) appendString(out, v []byte) (_, rest []byte) {
	const fourBytes = 0xf0 // the least first byte of a character past U+FFFF
	for {
		n := 0
		for v[n] != '"' && v[n] != '\\' && (v[n] < fourBytes || !s.java) {
			n++
		}
		out, v = append(out, v[:n]...), v[n:]

		switch {
		case v[0] == '"':
			return append(out, '"'), v[1:]
		case s.strings:
			r, size := decodeRune(v)
			out, v = s.appendRune(out, r), v[size:]
		default:
			out, v = append(out, v[:2]...), v[2:]
		}
	}
}

// The characters that have a short escape, and the letters of those.
const shortRunes, shortLetters = "\"\\\b\f\n\r\t", `"\bfnrt`

// decodeRune reads one character of a string, escaped or not.
func decodeRune(v []byte) (r rune, size int) {
	switch {
	case v[0] != '\\':
		return utf8.DecodeRune(v)
	case v[1] == '/':
		return '/', 2
	case v[1] != 'u':
		return rune(shortRunes[strings.IndexByte(shortLetters, v[1])]), 2
	}

	if r = codeUnit(v); utf16.IsSurrogate(r) && bytes.HasPrefix(v[6:], []byte(`\u`)) {
		if pair := utf16.DecodeRune(r, codeUnit(v[6:])); pair != utf8.RuneError {
			return pair, 12
		}
	}
	return r, 6
}

func codeUnit(escape []byte) rune {
	n, _ := strconv.ParseUint(string(escape[2:6]), 16, 16) // the JSON is valid
	return rune(n)
}

func (s style) appendRune(out []byte, r rune) []byte {
	switch short := strings.IndexRune(shortRunes, r); {
	case short >= 0:
		return append(out, '\\', shortLetters[short])
	case r < ' ' || utf16.IsSurrogate(r):
		return fmt.Appendf(out, `\u%04X`, r)
	case r > 0xffff && s.java:
		high, low := utf16.EncodeRune(r)
		return fmt.Appendf(out, `\u%04X\u%04X`, high, low)
	}
	return utf8.AppendRune(out, r)
}

// javaNumber follows Double.toString. It leaves an integer, and a number that is too large for a double, as it is.
func javaNumber(text string) string {
	if text == "-0" {
		return "0"
	}
	f, err := strconv.ParseFloat(text, 64)
	if err != nil || !strings.ContainsAny(text, ".eE") {
		return text
	}

	format := byte('e')
	size := math.Abs(f)
	moderate := 1e-3 <= size && size < 1e7
	if size == 0 || moderate {
		format = 'f'
	}
	digits, exponent, scientific := strings.Cut(strconv.FormatFloat(f, format, -1, 64), "e")
	if !strings.Contains(digits, ".") {
		digits += ".0"
	}

	if !scientific {
		return digits
	}
	n, _ := strconv.Atoi(exponent) // FormatFloat wrote it
	return digits + "E" + strconv.Itoa(n)
}
