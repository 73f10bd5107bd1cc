package recordio

import (
	"bufio"
	"encoding/json"
	"io"
	"time"

	"sekali/internal/cli/render"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Output says how records become lines.
type Output struct {
	JSON    bool
	Keys    bool // plain: key and a tab before the value
	Headers bool // plain: headers and a tab before the value

	Layout    Layout // replaces the plain form
	Escape    bool   // control characters and bytes that are not UTF-8 become escapes
	Multiline bool   // Escape spares line feeds and tabs
}

// Writer writes records, buffered. It is not safe for concurrent use.
type Writer struct {
	format Output
	out    *bufio.Writer
	json   *json.Encoder
}

// NewWriter returns a Writer to w.
func NewWriter(w io.Writer, format Output) *Writer {
	out := bufio.NewWriterSize(w, 64<<10)
	return &Writer{format: format, out: out, json: json.NewEncoder(out)}
}

// Flush writes out what is buffered.
func (w *Writer) Flush() error { return w.out.Flush() }

// Write writes one record and, unless there is a layout, a line feed.
func (w *Writer) Write(r *kgo.Record) error { return w.WriteHit(r, "") }

// WriteHit writes a record with the state of its transaction, which JSON and layouts can show.
func (w *Writer) WriteHit(r *kgo.Record, state string) error {
	b, o := w.out.AvailableBuffer(), &w.format
	switch {
	case o.JSON:
		j := toJSON(r)
		j.Transaction = state
		if !o.Escape {
			return w.json.Encode(j)
		}
		text, err := json.Marshal(j)
		if err != nil {
			return err
		}
		b = append(appendEscapedJSON(b, text), '\n')
	case o.Layout != nil:
		b = o.appendLayout(b, r, state)
	default:
		if o.Keys {
			b = append(o.appendField(b, r.Key), '\t')
		}
		if o.Headers {
			b = append(o.appendHeaders(b, r.Headers), '\t')
		}
		b = append(o.appendField(b, r.Value), '\n')
	}

	_, err := w.out.Write(b)
	return err
}

// jsonRecord is a record as a line of JSON. Bytes that are not UTF-8 go into the base64 field. A null key has neither
// field, but a null value is spelled out, because it deletes the key from a compacted topic.
type jsonRecord struct {
	Topic     string       `json:"topic,omitempty"`
	Partition int32        `json:"partition"`
	Offset    int64        `json:"offset"`
	Timestamp int64        `json:"timestamp"` // milliseconds since 1970
	Key       *string      `json:"key,omitempty"`
	KeyB64    *string      `json:"key_base64,omitempty"`
	Value     **string     `json:"value,omitempty"` // nil beside ValueB64
	ValueB64  *string      `json:"value_base64,omitempty"`
	Headers   []jsonHeader `json:"headers,omitempty"`

	Transaction string `json:"transaction,omitempty"` // of a hit
}

type jsonHeader struct {
	Key      string  `json:"key"`
	KeyB64   *string `json:"key_base64,omitempty"`
	Value    *string `json:"value,omitempty"`
	ValueB64 *string `json:"value_base64,omitempty"`
}

func toJSON(r *kgo.Record) jsonRecord {
	j := jsonRecord{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Timestamp: millis(r.Timestamp)}
	j.Key, j.KeyB64 = render.Text(r.Key)
	if text, binary := render.Text(r.Value); binary != nil {
		j.ValueB64 = binary
	} else {
		j.Value = &text
	}

	for _, h := range r.Headers {
		jh := jsonHeader{Key: h.Key}
		_, jh.KeyB64 = render.Text([]byte(h.Key))
		jh.Value, jh.ValueB64 = render.Text(h.Value)
		j.Headers = append(j.Headers, jh)
	}
	return j
}

// millis is the timestamp that the client library made t of. It multiplies by 10^6 = 2^6 * 15625 in 64 bits, which
// overflows after the year 2262, as when a producer gave microseconds. Multiplying by the inverse of 15625 modulo 2^64
// undoes that for every timestamp below 2^57.
func millis(t time.Time) int64 {
	const inverse = 0x790fb65668c26139
	return int64(uint64(t.UnixNano())*inverse) >> 6
}
