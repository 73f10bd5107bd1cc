// Package recordio reads and writes records as lines: plain, or one JSON object each. What Writer writes as JSON,
// Reader reads back to the same key, value, headers, partition and timestamp.
package recordio

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"strconv"
	"strings"

	"sekali/batch"
	"sekali/internal/cli/lines"
)

// Record is a record to be produced. A nil key or value is null, which differs from an empty one.
type Record struct {
	Line       int64 // of the input, from 1
	Key, Value []byte
	Headers    []batch.Header
	Timestamp  int64 // milliseconds since 1970, if Timed
	Timed      bool
	Partition  int32 // negative: any
	Valueless  bool  // its JSON line lacks the field value, so it has not asked for null
}

// Size is the number of bytes that the record takes as the first of an uncompressed batch.
func (r *Record) Size() int {
	n := 3 + sized(len(r.Key)) + sized(len(r.Value)) + varintLen(len(r.Headers)) // 3: attributes, time, offset
	for _, h := range r.Headers {
		n += sized(len(h.Key)) + sized(len(h.Value))
	}
	return sized(n)
}

func sized(n int) int { return varintLen(n) + n }

// varintLen is the length of n as a zigzag varint, which has one bit more than n, at 7 bits a byte.
func varintLen(n int) int { return (bits.Len(uint(n)<<1|1) + 6) / 7 }

// Input says how lines become records.
type Input struct {
	JSON         bool
	Raw          bool           // plain lines keep every byte but the line feed
	KeySeparator string         // plain lines: what is before it is the key; escapes such as \t are understood
	Key          []byte         // the key of every record, unless nil; a line with another key is rejected
	Headers      []batch.Header // appended to those of every record
	Partition    int32          // replaces the partition of every record, unless negative
	AnyPartition bool           // the partition in a JSON line is ignored
	IDHeader     string         // if set, every record gets its key as the message id in this header

	// TopicIDHeader names the header for the id of a JSON line. It is nil if the topic has no message ids.
	TopicIDHeader func() string
}

// LineError is a fault of one line of the input.
type LineError struct {
	Line int64
	Err  error
}

// Error implements error.
func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }

// Unwrap returns the fault.
func (e *LineError) Unwrap() error { return e.Err }

// JSON takes up to jsonGrowth times the bytes of a record: an empty header is 2 bytes there and 22 here. Beyond
// jsonLineMax only twice the bytes are allowed for, so that a line that is no record does not exhaust the memory.
const (
	jsonGrowth  = 11
	jsonLineMax = 16 << 20
)

// LineMax is the length of the longest line to expect for records of up to recordMax bytes.
func (in *Input) LineMax(recordMax int) int {
	if !in.JSON {
		return recordMax
	}
	return min(jsonGrowth*recordMax+4096, max(jsonLineMax, 2*recordMax))
}

// readMax bounds the records of one Read.
const readMax = 4096

// Reader reads records. It is not safe for concurrent use.
type Reader struct {
	in        Input
	lines     *lines.Reader
	json      jsonParser
	separator []byte
	records   []Record
	notice    func(string)
	padded    bool // a key with spaces or quotes around it has had its notice
}

// NewReader returns a Reader that rejects lines of more than lineMax bytes. notice is told once of each
// peculiarity of plain input, such as its encoding.
func NewReader(src io.Reader, in Input, lineMax int, notice func(string)) *Reader {
	mode := lines.Plain
	if in.JSON {
		mode = lines.Text
	} else if in.Raw {
		mode = lines.Raw
	}
	return &Reader{
		in: in, notice: notice,
		lines: lines.NewReader(src, mode, lineMax, notice), json: jsonParser{notice: notice},
	}
}

// Read waits for one line and returns the records of all lines that have arrived with it. The error, io.EOF or a
// LineError, comes after those records and is final. The next Read reuses the slice, but not what the records hold.
func (r *Reader) Read() ([]Record, error) {
	all := r.records[:0]
	defer func() { r.records = all }()

	for {
		line, err := r.lines.Next()
		if errors.Is(err, io.EOF) {
			return all, io.EOF
		}
		if err == nil && !r.blank(line) {
			var rec Record
			rec, err = r.record(line)
			if err == nil {
				all = append(all, rec)
			}
		}

		if err != nil {
			return all, &LineError{r.lines.Number(), err}
		}
		if len(all) == readMax || !r.lines.Ready() {
			return all, nil
		}
	}
}

// Filters are those of the lines.Reader. Any goroutine may call it.
func (r *Reader) Filters() []string { return r.lines.Filters() }

// blank reports whether a line is white space that cannot be a record. In plain input without keys, every line is a
// record.
func (r *Reader) blank(line []byte) bool {
	onlyValues := !r.in.JSON && r.in.KeySeparator == ""
	if onlyValues || len(bytes.TrimSpace(line)) > 0 {
		return false
	}
	return r.in.JSON || !bytes.Contains(line, separator(r.in.KeySeparator, line))
}

// record parses a line, and applies the key, partition, headers and message id that Input gives every record.
func (r *Reader) record(line []byte) (rec Record, err error) {
	rec = Record{Partition: -1, Value: line}
	if r.in.JSON {
		rec, err = r.json.parse(line)
		if err != nil {
			return rec, err
		}
	} else if r.in.KeySeparator != "" {
		if r.separator == nil {
			r.separator = separator(r.in.KeySeparator, line)
		}
		var found bool
		rec.Key, rec.Value, found = bytes.Cut(line, r.separator)
		if !found {
			return rec, fmt.Errorf("no key separator %q", r.separator)
		}
	}

	rec.Line = r.lines.Number()
	if r.in.Key != nil {
		if rec.Key != nil && !bytes.Equal(rec.Key, r.in.Key) {
			return rec, errors.New("it has a key of its own, which --key would discard; leave out one of the two")
		}
		rec.Key = r.in.Key
	}
	if r.in.Partition >= 0 || r.in.AnyPartition {
		rec.Partition = r.in.Partition
	}
	if rec.Headers == nil {
		rec.Headers = r.in.Headers
	} else {
		rec.Headers = append(rec.Headers, r.in.Headers...)
	}

	if id := r.json.id.text; id != nil {
		err = r.addID(&rec, id)
	}
	if err == nil && r.in.IDHeader != "" {
		r.noticePadding(&rec)
		err = rec.keyAsID(r.in.IDHeader)
	}
	return rec, err
}

// separator resolves the escapes in given, unless the first line has it only as it was typed.
func separator(given string, first []byte) []byte {
	resolved, err := strconv.Unquote(`"` + given + `"`)
	onlyAsTyped := !bytes.Contains(first, []byte(resolved)) && bytes.Contains(first, []byte(given))
	if err != nil || onlyAsTyped {
		return []byte(given)
	}
	return []byte(resolved)
}

// ParseHeaders reads NAME=VALUE words, in their order and with repeated names.
func ParseHeaders(words []string) ([]batch.Header, error) {
	var all []batch.Header
	for _, w := range words {
		name, value, ok := strings.Cut(w, "=")
		if !ok && strings.Index(w, ":") > 0 {
			return nil, fmt.Errorf("%.100q is not NAME=VALUE; write %.100q", w, strings.Replace(w, ":", "=", 1))
		}
		if !ok || name == "" {
			return nil, fmt.Errorf("%.100q is not NAME=VALUE", w)
		}
		all = append(all, batch.Header{Key: name, Value: []byte(value)})
	}
	return all, nil
}
