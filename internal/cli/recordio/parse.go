package recordio

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"sekali/batch"
	"sekali/internal/base/textfile"
)

// headersMax bounds the headers of a record. A batch of the default size limit has no room for more.
const headersMax = 1 << 19

var (
	recordFields = []string{
		"key", "key_base64", "value", "value_base64", "headers", "timestamp", "partition", "topic", "offset", "id",
		"transaction",
	}
	headerFields = []string{"key", "key_base64", "value", "value_base64", "name"}
)

// jsonParser reads one JSON line at a time. It uses jsontext because encoding/json replaces invalid UTF-8 and unpaired
// surrogates, and drops repeated fields, without an error.
type jsonParser struct {
	dec    jsontext.Decoder
	notice func(string) // nil once it was called

	// Of the last line.
	id     field
	form   form
	unwrap bool
}

// parse ignores topic and offset, so that what was consumed can be produced elsewhere.
func (p *jsonParser) parse(line []byte) (Record, error) {
	if !utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0 {
		return Record{}, fmt.Errorf("%w; other bytes go into value_base64", textfile.Check(string(line)))
	}

	// Whether the line is of the HTTP API is known only at its end, so such a line with wrappers is parsed twice.
	r, err := p.record(line, false)
	switch {
	case err != nil || !p.form.wrappers:
	case p.form.ofHTTP():
		return p.record(line, true)
	case p.notice != nil:
		p.notice(wrapperNotice)
		p.notice = nil
	}
	return r, err
}

// record reads one line, and notes its id and its form in p. With unwrap, a wrapper stands for its content.
func (p *jsonParser) record(line []byte, unwrap bool) (Record, error) {
	p.id, p.form = field{}, form{}
	p.unwrap = unwrap
	p.dec.Reset(bytes.NewBuffer(line))

	r := Record{Partition: -1, Valueless: true}
	var key, value field
	err := p.object("a record", recordFields, func(name string) (err error) {
		switch name {
		case "key", "key_base64":
			err = p.field(name, &key)
		case "value", "value_base64":
			err = p.field(name, &value)
			r.Valueless = false
		case "headers":
			r.Headers, err = p.headers()
		case "timestamp":
			r.Timestamp, r.Timed, err = p.integer("timestamp (milliseconds since 1970)", 64)
		case "partition":
			n, given, bad := p.integer(name, 32)
			err = bad
			if given {
				r.Partition = int32(n)
			}
		case "id":
			err = p.field(name, &p.id)
			p.form.named = true
		case "transaction":
			err = p.transaction()
		case "offset":
			err = p.dec.SkipValue()
			p.form.offset = true
		case "topic":
			err = p.dec.SkipValue()
			p.form.topic = true
		}
		return err
	})

	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return r, errors.New("the JSON ends too early; each record is one object on one line (jq -c writes that)")
		}
		return r, fmt.Errorf("invalid JSON at byte %d: %w", syntax.ByteOffset+1, syntax.Err)
	}
	if err != nil {
		return r, err
	}
	if len(bytes.TrimSpace(line[p.dec.InputOffset():])) > 0 {
		return r, errors.New("text after the JSON object; each record is one object on a line of its own")
	}

	r.Key, err = key.bytes("key")
	if err != nil {
		return r, err
	}
	r.Value, err = value.bytes("value")
	return r, err
}

// transaction reads the state of a search's hit. The copy of an aborted record would count as committed.
func (p *jsonParser) transaction() error {
	v, err := p.dec.ReadValue()
	if err == nil && string(v) != `"none"` && string(v) != `"committed"` {
		return fmt.Errorf("its transaction is %.60s; to store a record that has not committed, leave out that field", v)
	}
	return err
}

// object calls member for each field, whose name it matches in any letter case.
func (p *jsonParser) object(what string, known []string, member func(name string) error) error {
	if t, err := p.dec.ReadToken(); err != nil {
		return err
	} else if t.Kind() != '{' {
		return fmt.Errorf(`%s is a JSON object such as {"key":"k","value":"v"}, not %s`, what, kindName(t.Kind()))
	}

	var seen uint
	for {
		t, err := p.dec.ReadToken()
		if err != nil || t.Kind() == '}' {
			return err
		}

		name := t.String()
		at := slices.IndexFunc(known, func(k string) bool { return strings.EqualFold(k, name) })
		if at < 0 {
			return fmt.Errorf("unknown field %.60q; %s has %s (to store whole lines as values, leave out --json)",
				name, what, strings.Join(known, ", "))
		}
		if seen&(1<<at) != 0 {
			return fmt.Errorf("field %q is given twice", known[at])
		}

		seen |= 1 << at
		if err := member(known[at]); err != nil {
			return err
		}
	}
}

func kindName(k jsontext.Kind) string {
	switch k {
	case 'n':
		return "null"
	case '"':
		return "a string"
	case '0':
		return "a number"
	case '[':
		return "an array"
	case '{':
		return "an object"
	}
	return "a boolean"
}

// field is a key or value in its two spellings; nil is missing or null.
type field struct{ text, binary []byte }

func (f field) bytes(name string) ([]byte, error) {
	if f.text != nil && f.binary != nil {
		return nil, fmt.Errorf("%s is given as text and as base64", name)
	}
	if f.binary != nil {
		return f.binary, nil
	}
	return f.text, nil
}

// field reads a string as its content, and any other JSON value as its text.
func (p *jsonParser) field(name string, f *field) error {
	v, err := p.dec.ReadValue()
	if err != nil || v.Kind() == 'n' {
		return err
	}

	into := &f.text
	encoded, verbatim := strings.HasSuffix(name, "_base64"), false
	if encoded {
		into = &f.binary
	} else if kind, content := wrapper(v); kind != "" {
		p.form.wrappers = true
		if p.unwrap {
			name += "." + kind
			v = content
			encoded, verbatim = kind == "base64", kind == "json"
		}
	}

	b := make([]byte, 0, len(v))
	if v.Kind() != '"' || verbatim {
		b = append(b, v...)
	} else {
		b, err = jsontext.AppendUnquote(b, v)
		if err != nil {
			return err
		}
	}

	if !encoded {
		f.text = b
		return nil
	}

	if v.Kind() != '"' {
		return fmt.Errorf("%s is a string, not %s", name, kindName(v.Kind()))
	}
	*into, err = base64.StdEncoding.AppendDecode([]byte{}, b)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

func (p *jsonParser) integer(name string, bits int) (n int64, given bool, err error) {
	v, err := p.dec.ReadValue()
	if err != nil || v.Kind() == 'n' {
		return 0, false, err
	}

	n, err = strconv.ParseInt(string(v), 10, bits)
	if err != nil {
		return 0, false, fmt.Errorf("%s is a whole number of %d bits, not %.60s", name, bits, v)
	}
	return n, true, nil
}

// tooManyHeaders counts the elements of an array, given what follows its bracket, before any memory is spent on them.
func tooManyHeaders(rest []byte) bool {
	if len(rest) < len("{},")*headersMax {
		return false
	}

	dec := jsontext.NewDecoder(io.MultiReader(strings.NewReader("["), bytes.NewReader(rest)))
	_, err := dec.ReadToken()

	// Skipping fails at the end of the array, so no error means that it has more elements than headersMax.
	for n := 0; err == nil && n <= headersMax; n++ {
		err = dec.SkipValue()
	}
	return err == nil
}

func (p *jsonParser) headers() ([]batch.Header, error) {
	if t, err := p.dec.ReadToken(); err != nil || t.Kind() == 'n' {
		return nil, err
	} else if t.Kind() != '[' {
		return nil, fmt.Errorf(`headers is an array such as [{"key":"k","value":"v"}], not %s`, kindName(t.Kind()))
	}
	if tooManyHeaders(p.dec.UnreadBuffer()) {
		return nil, fmt.Errorf("more than %d headers", headersMax)
	}

	var all []batch.Header
	for p.dec.PeekKind() != ']' {
		var key, named, value field
		err := p.object("a header", headerFields, func(name string) error {
			if name == "name" {
				p.form.named = true
				return p.field(name, &named)
			}
			if strings.HasPrefix(name, "key") {
				return p.field(name, &key)
			}
			return p.field(name, &value)
		})
		if err != nil {
			return nil, err
		}

		if key.binary != nil { // Writer gives both, because readers rely on "key" being there
			key.text = key.binary
		}
		if named.text != nil && key.text != nil {
			return nil, errors.New("a header has both a key and a name; give one of the two")
		} else if named.text != nil {
			key = named
		}

		h := batch.Header{Key: string(key.text)}
		h.Value, err = value.bytes("the value of a header")
		if err != nil {
			return nil, err
		}
		all = append(all, h)
	}

	_, err := p.dec.ReadToken()
	return all, err
}
