package api

import (
	"encoding/base64"
	"math"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"sekali/internal/front"
)

// records reads an array that may not be empty. count is the number of records in the request so far.
func (d *decoder) records(count *int, most int, one func(*decoder, *front.Record)) (all []front.Record) {
	d.array(func() {
		if *count++; *count > most {
			d.err = newProblem(front.ErrTooLarge,
				"the request is past sekali.http.records.max, %d; send fewer records at once", most)
			return
		}
		all = append(all, front.Record{})
		one(d, &all[len(all)-1])
	})
	if len(all) == 0 {
		d.fail("must have at least one record")
	}
	return all
}

func (d *decoder) record(r *front.Record) {
	d.object(func(name string) bool {
		switch name {
		case "key":
			r.Key = d.bytes()
		case "value":
			r.Value = d.bytes()
		case "id":
			if id := d.bytes(); id != nil && len(id) == 0 {
				d.fail("must not be empty; leave it out for a record without an id")
			} else {
				r.ID = string(id)
			}
		case "headers":
			if !d.null() {
				d.array(func() { r.Headers = append(r.Headers, d.header()) })
			}
		case "partition":
			if !d.null() {
				r.Partition = new(d.partition())
			}
		case "timestamp":
			if !d.null() {
				r.Time = time.UnixMilli(d.integer(0, math.MaxInt64))
			}
		default:
			return false
		}
		return true
	})
}

func (d *decoder) header() (h front.Header) {
	d.object(func(name string) bool {
		switch name {
		case "name":
			v := d.bytes()
			if h.Name = string(v); v == nil {
				d.fail("must not be null")
			}
		case "value":
			h.Value = d.bytes()
		default:
			return false
		}
		return true
	}, "name")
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
func appendRecord(b []byte, r *front.Stored) []byte {
	b = appendInt(appendInt(b, `{"partition":`, int64(r.At.Partition)), `,"offset":`, r.At.Offset)
	if !r.Time.IsZero() {
		b = appendInt(b, `,"timestamp":`, r.Time.UnixMilli())
	}
	if r.ID != "" {
		b = appendText(append(b, `,"id":`...), r.ID)
	}
	b = appendBytes(append(b, `,"key":`...), r.Key)
	b = append(appendBytes(append(b, `,"value":`...), r.Value), `,"headers":[`...)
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
		if b = appendInt(comma(b, i), `{"partition":`, int64(r.Partition)); r.Err != nil {
			b = appendText(append(b, `,"error":`...), problemOf(r.Err).Code)
		} else {
			b = strconv.AppendBool(append(appendInt(b, `,"offset":`, r.Offset), `,"duplicate":`...), r.Duplicate)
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
