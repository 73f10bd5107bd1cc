package recordio

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"sekali/batch"

	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"
)

func readAll(text string, in Input) (all []Record, err error) {
	in.Partition = -1
	for r := NewReader(strings.NewReader(text), in, in.LineMax(1<<20), func(string) {}); err == nil; {
		var some []Record
		some, err = r.Read()
		all = append(all, some...)
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return all, err
}

func TestRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		maybe := func(name string) []byte {
			switch rapid.IntRange(0, 2).Draw(t, name+" kind") {
			case 0:
				return nil
			case 1:
				return []byte(rapid.String().Draw(t, name))
			}
			return append([]byte{}, rapid.SliceOf(rapid.Byte()).Draw(t, name)...)
		}
		want := Record{Line: 1, Partition: rapid.Int32Range(0, 9).Draw(t, "partition"), Key: maybe("key"),
			Value: maybe("value"), Timed: true, Timestamp: rapid.Int64Range(-1, 1<<57-1).Draw(t, "time")}
		r := &kgo.Record{Topic: "t", Partition: want.Partition, Key: want.Key, Value: want.Value,
			Timestamp: time.Unix(0, want.Timestamp*1e6)} // as the client library makes it
		for range rapid.IntRange(0, 3).Draw(t, "headers") {
			h := batch.Header{Key: string(maybe("name")), Value: maybe("header")}
			want.Headers, r.Headers = append(want.Headers, h), append(r.Headers, kgo.RecordHeader(h))
		}
		var b batch.Builder
		b.Add(batch.Record{Key: want.Key, Value: want.Value, Headers: want.Headers})
		if got := batch.HeaderLen + want.Size(); got != b.Len() {
			t.Fatalf("size %d, want %d", got, b.Len())
		}
		var line bytes.Buffer
		w := NewWriter(&line, Output{JSON: true})
		if err := errors.Join(w.Write(r), w.Flush()); err != nil {
			t.Fatal(err)
		}
		if got, err := readAll(line.String(), Input{JSON: true}); err != nil || !reflect.DeepEqual(got, []Record{want}) {
			t.Fatalf("%s: %+v became %+v, %v", &line, want, got, err)
		}
	})
}

func TestJSONValues(t *testing.T) {
	for line, want := range map[string]string{
		`{"value":{"amount": 5.10,"id":12345678901234567890}}`: `{"amount": 5.10,"id":12345678901234567890}`,

		`{"value":[1,"\u00e9"]}`: `[1,"\u00e9"]`, `{"value":1.50}`: "1.50", `{"Value":"\ud83d\ude00"}`: "😀",
		"\xef\xbb\xbf{\"value\":\"a\"}\r\n \r\n\n": "a", `{"value":null,"value_base64":"/w=="}`: "\xff",
	} {
		if got, err := readAll(line, Input{JSON: true}); err != nil || len(got) != 1 || string(got[0].Value) != want {
			t.Errorf("%s: %+v, %v; want %q", line, got, err, want)
		}
	}
}

func TestJSONRejections(t *testing.T) {
	for line, want := range map[string]string{
		"x": "invalid JSON at byte 1", "null": "not null", `"text"`: "not a string", "[]": "not an array",
		"{": "ends too early", `{"value":"a"}}`: "text after", `{"value":"a"} {"value":"b"}`: "text after",
		"{\"value\":\"caf\xe9\"}":             "not UTF-8",
		`{"value":"\ud800"}`:                  "surrogate",
		`{"value":"a","value":"b"}`:           "duplicate",
		`{"value":"a","VALUE":"b"}`:           `"value" is given twice`,
		`{"valeu":"typo"}`:                    `unknown field "valeu"`,
		`{"value":"a","value_base64":"YQ=="}`: "as text and as base64",
		`{"value_base64":"%%"}`:               "value_base64: illegal",
		`{"value_base64":1234}`:               "not a number",
		`{"timestamp":"2026-01-01"}`:          "milliseconds since 1970",
		`{"partition":4294967296}`:            "32 bits",
		`{"headers":{"a":"b"}}`:               "headers is an array",
		`{"headers":[null]}`:                  "a header is a JSON object",

		`{"headers":[{"key":"h","value":"a","value_base64":"YQ=="}]}`: "as text and as base64",
		`{"headers":[` + strings.Repeat("{},", headersMax) + "{}]}":   "more than 524288 headers",
	} {
		got, err := readAll("{}\n\n"+line+"\n{}\n", Input{JSON: true})
		if len(got) != 1 || err == nil || !strings.HasPrefix(err.Error(), "line 3: ") ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%.80s: %d records, %v; want %q", line, len(got), err, want)
		}
	}
}

func TestKeySeparator(t *testing.T) {
	for _, c := range [][4]string{
		{`\t`, "k\tC:\\temp", "k", `C:\temp`}, {`\t`, `k\tv`, "k", "v"}, {`\`, `k\v`, "k", "v"}, {`"`, `k"v`, "k", "v"},
		{`\x1f`, "k\x1fv", "k", "v"}, {":", "\xef\xbb\xbfk:v:w", "k", "v:w"},
		{":", "\nk:v\n \n\n", "k", "v"}, {`\t`, "\t", "", ""},
	} {
		got, err := readAll(c[1], Input{KeySeparator: c[0]})
		if err != nil || len(got) != 1 || string(got[0].Key) != c[2] || string(got[0].Value) != c[3] {
			t.Errorf("%q: %+v, %v", c, got, err)
		}
	}
}

func TestParseHeaders(t *testing.T) {
	got, err := ParseHeaders([]string{"b=1", "a=x=y", "b="})
	want := []batch.Header{{Key: "b", Value: []byte("1")}, {Key: "a", Value: []byte("x=y")}, {Key: "b", Value: []byte{}}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := ParseHeaders([]string{"a:1"}); err == nil || err.Error() != `"a:1" is not NAME=VALUE; write "a=1"` {
		t.Error(err)
	}
}
