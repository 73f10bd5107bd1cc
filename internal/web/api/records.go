package api

import (
	"encoding/base64"
	"encoding/json/jsontext"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"sekali/internal/front"
	"sekali/internal/web/problem"
)

// records reads an array that may not be empty. count is the number of records in the request so far.
// valueless has the indexes of those with a key but without the field value.
func (d *decoder) records(count *int, most int) (all []front.Record, valueless []int) {
	d.array(func() {
		*count++
		if *count > most {
			d.err = tooManyRecords(most)
			return
		}
		all = append(doubled(all), front.Record{})
		r := &all[len(all)-1]
		if hasValue := d.record(r); !hasValue && r.Key != nil {
			valueless = append(valueless, len(all)-1)
		}
	})
	if len(all) == 0 {
		d.fail("must have at least one record")
	}
	return all, valueless
}

func tooManyRecords(most int) *problem.Problem {
	return newProblem(front.ErrTooLarge,
		"the request is past sekali.http.records.max, %d; send fewer records at once", most)
}

// doubled makes room in a full slice. The small steps of append would leave four times its size as garbage.
func doubled[T any](s []T) []T {
	if len(s) < cap(s) {
		return s
	}
	return slices.Grow(s, len(s)+1)
}

// record also takes what sekali consume --json writes, and ignores where a record was read.
func (d *decoder) record(r *front.Record) (hasValue bool) {
	d.object(func(name string) bool {
		switch name {
		case "key", "key_base64":
			d.field(name, &r.Key)
		case "value", "value_base64":
			d.field(name, &r.Value)
			hasValue = true
		case "topic", "receipt":
			d.text()
		case "transaction": // of a search's hit
			if state := string(d.text()); state != "none" && state != "committed" {
				d.fail("must be none or committed; to store a record that has not committed, leave out this field")
			}
		case "offset", "count":
			d.offset()
		case "id":
			if id := d.bytes(); id != nil && len(id) == 0 {
				d.fail("must not be empty; leave it out for a record without an id")
			} else {
				r.ID = string(id)
			}
		case "headers":
			if !d.null() {
				r.Headers = d.headers()
			}
		case "partition":
			if !d.null() {
				r.Partition = new(d.partition())
			}
		case "timestamp":
			if !d.null() {
				if ms := d.integer(-1, math.MaxInt64); ms >= 0 { // -1: a record that was read has none
					r.Time = time.UnixMilli(ms)
				}
			}
		default:
			return false
		}
		return true
	})
	return hasValue
}

// field reads bytes that can be given under several names, of which only one may have a value.
func (d *decoder) field(name string, into *[]byte) {
	if d.null() {
		return
	}

	given := *into != nil
	if strings.HasSuffix(name, "_base64") {
		*into = d.base64()
	} else {
		*into = d.bytes()
	}
	if given {
		d.fail("is given under two names")
	}
}

// headers stops as soon as no batch can hold them: decoded, they take twenty times their stored size.
func (d *decoder) headers() (all []front.Header) {
	size := 0
	d.array(func() {
		h := d.header()
		all = append(doubled(all), h)
		size += 2 + len(h.Name) + len(h.Value)
		if d.err == nil && d.recordBytes > 0 && size > d.recordBytes {
			d.err = newProblem(front.ErrTooLarge, "the headers of a record are past the topic's max.message.bytes of %d",
				d.recordBytes)
		}
	})
	return all
}

func (d *decoder) header() (h front.Header) {
	var text, binary []byte
	d.object(func(name string) bool {
		switch name {
		case "name", "key":
			d.field(name, &text)
			if text == nil {
				d.fail("must not be null")
			}
		case "key_base64":
			d.field(name, &binary)
		case "value", "value_base64":
			d.field(name, &h.Value)
		default:
			return false
		}
		return true
	})

	if binary != nil { // the command gives a name that is not UTF-8 in both ways
		text = binary
	}
	h.Name = string(text)
	if text == nil {
		d.fail(`the field "name" is missing`)
	}
	return h
}

// appendBytes writes null, a string, or base64 for what is not UTF-8.
func appendBytes(b, v []byte) []byte {
	switch {
	case v == nil:
		return append(b, "null"...)
	case utf8.Valid(v):
		b, _ = jsontext.AppendQuote(b, v) // fails only for invalid UTF-8
		return b
	}
	return append(base64.StdEncoding.AppendEncode(append(b, `{"base64":"`...), v), `"}`...)
}

func appendText(b []byte, s string) []byte { return appendBytes(b, append([]byte{}, s...)) }

func appendInt(b []byte, prefix string, n int64) []byte {
	return strconv.AppendInt(append(b, prefix...), n, 10)
}

// appendRecord writes a record on one line.
func appendRecord(b []byte, r *front.Stored) []byte { return appendRecordWith(b, r, appendBytes) }

// appendStored is appendRecord in the form that the parameter values asks for.
func (c *call) appendStored(b []byte, r *front.Stored) []byte {
	if c.query.Get("values") == "json" {
		return appendRecordWith(b, r, appendJSON)
	}
	return appendRecord(b, r)
}

// appendJSON is appendBytes that writes valid JSON as {"json": ...}. Line breaks, which would end an event, can only be
// white space there, and become spaces.
func appendJSON(b, v []byte) []byte {
	if !jsontext.Value(v).IsValid() {
		return appendBytes(b, v)
	}

	b = append(append(b, `{"json":`...), v...)
	for i := len(b) - len(v); i < len(b); i++ {
		if b[i] == '\n' || b[i] == '\r' {
			b[i] = ' '
		}
	}
	return append(b, '}')
}

func appendRecordWith(b []byte, r *front.Stored, appendValue func(b, v []byte) []byte) []byte {
	b = appendInt(appendInt(b, `{"partition":`, int64(r.At.Partition)), `,"offset":`, r.At.Offset)
	if !r.Time.IsZero() {
		b = appendInt(b, `,"timestamp":`, r.Time.UnixMilli())
	}
	if r.ID != "" {
		b = appendText(append(b, `,"id":`...), r.ID)
	}

	b = appendBytes(append(b, `,"key":`...), r.Key)
	b = append(appendValue(append(b, `,"value":`...), r.Value), `,"headers":[`...)
	for i, h := range r.Headers {
		b = appendText(append(comma(b, i), `{"name":`...), h.Name)
		b = append(appendBytes(append(b, `,"value":`...), h.Value), '}')
	}
	return append(b, "]}"...)
}

// appendResults writes an array in which a record that failed has the code of its problem in place of an offset.
func appendResults(b []byte, results []front.Result) []byte {
	b = append(b, '[')
	for i := range results {
		r := &results[i]
		b = appendInt(comma(b, i), `{"partition":`, int64(r.Partition))
		if r.Err != nil {
			b = appendText(append(b, `,"error":`...), problemOf(r.Err).Code)
		} else {
			b = strconv.AppendBool(append(appendInt(b, `,"offset":`, r.Offset), `,"duplicate":`...), r.Duplicate)
		}
		if r.Conflict {
			b = append(b, `,"conflict":true`...)
		}
		b = append(b, '}')
	}
	return append(b, ']')
}

// comma separates element i from the one before.
func comma(b []byte, i int) []byte {
	if i > 0 {
		return append(b, ',')
	}
	return b
}
