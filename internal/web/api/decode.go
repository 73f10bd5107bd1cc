package api

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"

	"sekali/internal/web/problem"
)

// decoder reads a body strictly and in one pass: repeated names and broken Unicode are errors of jsontext. What it
// returns may point into the body. After the first error every method does nothing.
type decoder struct {
	in   *jsontext.Decoder
	body []byte
	err  *problem.Problem

	recordBytes int // as in Limits
}

// decode reads a body that is one object. member is called for each name, and reads the value or returns false for an
// unknown name.
func decode(body []byte, member func(d *decoder, name string) bool, required ...string) error {
	d := newDecoder(body)
	return d.whole(func(name string) bool { return member(d, name) }, required...)
}

func newDecoder(body []byte, o ...jsontext.Options) *decoder {
	body = bytes.TrimPrefix(body, []byte("\ufeff")) // as Windows tools write it; RFC 8259 allows to skip it
	return &decoder{in: jsontext.NewDecoder(bytes.NewBuffer(body), o...), body: body}
}

// whole is object for the one that is the body.
func (d *decoder) whole(member func(name string) bool, required ...string) error {
	d.object(member, required...)
	if d.err != nil {
		return d.err
	}
	if len(bytes.TrimLeft(d.body[d.in.InputOffset():], " \t\r\n")) > 0 {
		return invalid("the body goes on after its object, at byte %d; send one object", d.in.InputOffset())
	}
	return nil
}

// fail rejects the value that was read last.
func (d *decoder) fail(format string, args ...any) {
	if d.err != nil {
		return
	}
	where := "the body"
	if p := d.in.StackPointer(); p != "" {
		where = fmt.Sprintf("%.200q", p)
	}
	d.err = invalid("%s: %s", where, fmt.Sprintf(format, args...))
}

func (d *decoder) check(err error) bool {
	switch bad, syntax := errors.AsType[*jsontext.SyntacticError](err); {
	case err == nil || d.err != nil:
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		d.err = invalid("the body ends before its JSON object does")
	case syntax:
		d.err = invalid("the body is not valid JSON in UTF-8 at byte %d: %v", bad.ByteOffset, bad.Err)
	default:
		d.err = invalid("the body is not valid JSON: %v", err)
	}
	return d.err == nil
}

// raw returns the next value as it was sent, or nil after an error.
func (d *decoder) raw() []byte {
	if d.err != nil {
		return nil
	}
	v, err := d.in.ReadValue()
	if !d.check(err) {
		return nil
	}
	end := int(d.in.InputOffset())
	return d.body[end-len(v) : end : end]
}

// enter reads the bracket that opens an object or an array.
func (d *decoder) enter(kind jsontext.Kind, what string) bool {
	if d.err != nil {
		return false
	}
	t, err := d.in.ReadToken()
	if d.check(err) && t.Kind() != kind {
		d.fail("must be %s", what)
	}
	return d.err == nil
}

// more reports whether an element follows, and otherwise reads the closing bracket.
func (d *decoder) more(end jsontext.Kind) bool {
	if d.err != nil {
		return false
	}
	if kind := d.in.PeekKind(); kind != end && kind != 0 {
		return true
	}
	_, err := d.in.ReadToken()
	d.check(err)
	return false
}

// object reads an object. member is called for each name, and reads the value or returns false for an unknown name.
func (d *decoder) object(member func(name string) bool, required ...string) {
	if !d.enter('{', "an object") {
		return
	}

	var seen uint // bit i stands for required[i]
	for d.more('}') {
		name := string(d.text())
		if d.err == nil && !member(name) {
			d.fail("unknown field; /v1/openapi.json lists the fields")
		}
		if i := slices.Index(required, name); i >= 0 {
			seen |= 1 << i
		}
	}

	for i, name := range required {
		if seen&(1<<i) == 0 {
			d.fail("the field %q is missing", name)
		}
	}
}

func (d *decoder) array(element func()) {
	for in := d.enter('[', "an array"); in && d.more(']'); {
		element()
	}
}

// null reads a null if one is next.
func (d *decoder) null() bool {
	if d.err != nil {
		return true
	}
	return d.in.PeekKind() == 'n' && d.raw() != nil
}

// text reads a string. The result is not nil unless there is an error.
func (d *decoder) text() []byte {
	v := d.raw()
	if len(v) == 0 || v[0] != '"' {
		d.fail("must be a string")
		return nil
	}

	if bytes.IndexByte(v, '\\') < 0 {
		return v[1 : len(v)-1 : len(v)-1]
	}
	v, err := jsontext.AppendUnquote(make([]byte, 0, len(v)), v)
	d.check(err)
	return v
}

func (d *decoder) integer(least, most int64) int64 {
	n, err := strconv.ParseInt(string(d.raw()), 10, 64)
	if err != nil || n < least || n > most {
		d.fail("must be a whole number from %d to %d", least, most)
	}
	return n
}

func (d *decoder) partition() int32 { return int32(d.integer(0, math.MaxInt32)) }
func (d *decoder) offset() int64    { return d.integer(0, math.MaxInt64) }

func (d *decoder) boolean() bool {
	v := string(d.raw())
	if v != "true" && v != "false" {
		d.fail("must be true or false")
	}
	return v == "true"
}

func (d *decoder) base64() []byte {
	v := d.text()
	out, err := base64.StdEncoding.AppendDecode(make([]byte, 0, base64.StdEncoding.DecodedLen(len(v))), v)
	if err != nil {
		d.fail("must be base64 with padding: %v", err)
	}
	return out
}

// bytes reads one of the four forms of a key or a value.
func (d *decoder) bytes() (v []byte) {
	const forms = `null, a string, {"base64": ...} or {"json": ...}`
	if d.null() {
		return nil
	}
	if d.in.PeekKind() == '"' {
		return d.text()
	}

	for in := d.enter('{', forms); in && d.more('}'); {
		switch name := string(d.text()); {
		case v == nil && name == "base64":
			v = d.base64()
		case v == nil && name == "json":
			v = d.raw()
		default:
			d.fail("must be %s", forms)
		}
	}
	if v == nil {
		d.fail("must be %s", forms)
	}
	return v
}
