package api

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"sekali/internal/front"
)

var testLimits = &Limits{Records: 3, Partitions: 2}

func TestRoutesAreThoseOfTheOpenAPIFile(t *testing.T) {
	var file struct {
		Paths map[string]map[string]struct {
			Parameters []struct{ Name, In string }
		}
		Components struct {
			Schemas struct{ Code struct{ Enum []string } }
		}
	}
	if err := json.Unmarshal(openAPI, &file); err != nil {
		t.Fatal(err)
	}
	served, described := map[string]bool{}, map[string]bool{}
	for path, methods := range routes() {
		for method, op := range methods {
			served[fmt.Sprint(method, path, op.query)] = true
		}
	}
	for path, methods := range file.Paths {
		for method, op := range methods {
			var query []string
			for _, p := range op.Parameters {
				if p.In == "query" {
					query = append(query, p.Name)
				}
			}
			described[fmt.Sprint(strings.ToUpper(method), path, query)] = true
		}
	}
	if !maps.Equal(served, described) {
		t.Errorf("served %q\ndescribed %q", slices.Sorted(maps.Keys(served)), slices.Sorted(maps.Keys(described)))
	}
	for _, k := range kinds {
		if !slices.Contains(file.Components.Schemas.Code.Enum, k.code) {
			t.Errorf("the code %s is not described", k.code)
		}
	}
}

const fullBody = ` {"records": [{}, {"key": "", "value": "\u00e9\ud83d\ude00\n", "id": null, "headers": null},
	{"id": "i", "key": {"base64": "/wA="}, "value": {"json": {"a": [1.50, null]} }, "partition": 2, "timestamp": 0,
	"headers": [{"name": "h"}, {"name": "", "value": {"json": null}}]}], "expect": {"end": 7, "partition": 2}} `

func TestProduceBody(t *testing.T) {
	w, expect, err := parseProduce([]byte("\ufeff"+fullBody), testLimits)
	want := []front.Record{{}, {Key: []byte{}, Value: []byte("é😀\n")}, {
		ID: "i", Key: []byte{255, 0}, Value: []byte(`{"a": [1.50, null]}`), Partition: new(int32(2)),
		Time: time.UnixMilli(0), Headers: []front.Header{{Name: "h"}, {Value: []byte("null")}},
	}}
	if err != nil || !reflect.DeepEqual(w.records, want) || *expect != (front.Position{Partition: 2, Offset: 7}) {
		t.Errorf("got %+v, %+v, %v", w, expect, err)
	}
}

var badBodies = map[string]string{
	``:                         "ends before",
	`{"records": [{}`:          "ends before",
	`[]`:                       "the body: must be an object",
	`{}`:                       `"records" is missing`,
	`{"records": []}`:          "at least one record",
	`{"records": null}`:        "must be an array",
	`{"records": [{},]}`:       "not valid JSON",
	`{"records": [{}]} {}`:     "goes on",
	`{"Records": [{}]}`:        "unknown field",
	"\xff\xfe{\x00}\x00":       "UTF-8",
	`{"records": [{"a": 1}]}`:  `"/records/0/a": unknown field`,
	`{"records": [{},{},{},{`:  "records.max",
	`{"records": [{"id": ""}]`: "must not be empty",

	`{"records": [{"key": "a", "k\u0065y": "b"}]}`:        "duplicate",
	`{"records": [{"key": "\ud800"}]}`:                    "surrogate",
	"{\"records\": [{\"key\": \"\xff\"}]}":                "UTF-8",
	`{"records": [{"value": 5}]}`:                         `"/records/0/value": must be null, a string`,
	`{"records": [{"value": {}}]}`:                        "must be null, a string",
	`{"records": [{"value": {"cents": 5}}]}`:              "must be null, a string",
	`{"records": [{"value": {"base64": "", "json": 1}}]}`: "must be null, a string",
	`{"records": [{"value": {"base64": "a"}}]}`:           "must be base64",
	`{"records": [{"partition": -1}]}`:                    "whole number",
	`{"records": [{"partition": 4294967296}]}`:            "whole number",
	`{"records": [{"partition": "1"}]}`:                   "whole number",
	`{"records": [{"timestamp": 1.5}]}`:                   "whole number",
	`{"records": [{"headers": [{"value": "v"}]}]}`:        `"name" is missing`,
	`{"records": [{"headers": [{"name": null}]}]}`:        "must not be null",
	`{"records": [{}], "expect": {"partition": 0}}`:       `"end" is missing`,

	`{"records": [{"value": {"json": ` + strings.Repeat("[", 20_000): "depth",
}

func TestBadProduceBodies(t *testing.T) {
	for body, want := range badBodies {
		if _, _, err := parseProduce([]byte(body), testLimits); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80s: %v; want %s", body, err, want)
		}
	}
}

func TestKeys(t *testing.T) {
	long := strings.Repeat("k", keyBytesMax)
	for text, want := range map[string]string{
		`a b`: `a b`, `"a b"`: `a b`, `"a\"\\"`: `a"\`, `a"\`: `a"\`, long: long, `"` + long + `"`: long,
		``: "", `""`: "", `"`: "", `"a`: "", `"a"b"`: "", `"a\"`: "", `"\n"`: "", "é": "", "a\tb": "", long + "k": "",
	} {
		if got, ok := unquoteKey(text); ok != (want != "") || ok && got != want {
			t.Errorf("%s: %q, %v; want %q", text, got, ok, want)
		}
	}
	// Keys are stored, so the hash must stay what it is: SHA-256 of "10:User:alicek".
	if got := hashPair("User:alice", []byte("k")); got != "1SZN-_oxoqF8Zge3ZXI3vyugxKTgeGNKo3BXWscafF4" {
		t.Errorf("the hash is %s", got)
	}
}

// FuzzBodies holds every parser against encoding/json: what it accepts is valid, and means the same.
func FuzzBodies(f *testing.F) {
	for _, seed := range []string{
		fullBody, `{"claim": "00000000000000ab"}`, `{"token": "1:0:1", "commit": true}`,
		`{"partitions": 2, "settings": {"a": "b"}}`, `{"records": [{"key_base64": "", "headers": [{"key": "k"}]}]}`,
		`{"offsets": [{"topic": "t", "partition": 0, "offset": 1}]}`,
		`{"topic": "t", "max_records": 1, "wait_ms": 0}`, `{"receipts": ["AQ"]}`,
		`{"writes": [{"topic": "t", "records": [{"value": "v"}]}],
		"offsets": [{"group": "g", "topic": "t", "partition": 0, "from": -1, "to": 1}]}`,
	} {
		f.Add([]byte(seed))
	}
	for _, body := range slices.Sorted(maps.Keys(badBodies)) {
		f.Add([]byte(body[:min(len(body), 100)]))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		sent := bytes.Clone(body)
		var errs [12]error
		var w write
		w, _, errs[0] = parseProduce(body, testLimits)
		records := w.records
		_, errs[1] = parseWrites(body, testLimits)
		_, errs[2] = parseOffsets(body, testLimits)
		_, _, errs[5] = parsePrepare(body, testLimits)
		_, _, errs[10] = parseTake(body, testLimits)
		_, errs[11] = parseReceipts(body, testLimits, &front.Verdict{Ack: front.Release})
		_, _, errs[3] = parseQueue(body)
		_, errs[4] = parseLetters(body, testLimits, new(bool))
		_, _, errs[6] = parseComplete(body)
		_, errs[7] = parseProxy(body, true)
		_, errs[9] = parseCreate(body)
		var proxied *proxyBody
		if proxied, errs[8] = parseProxy(body, false); errs[8] == nil {
			_, errs[8] = proxied.ambiguous()
		}
		if !bytes.Equal(sent, body) {
			t.Fatal("the body was changed")
		}
		body = bytes.TrimPrefix(body, []byte("\ufeff"))
		for i, err := range errs {
			if err == nil && (!json.Valid(body) || !utf8.Valid(body)) {
				t.Fatalf("parser %d accepts it", i)
			}
			if err != nil && (problemOf(err).Status/100 != 4 || !json.Valid(problemOf(err).JSON())) {
				t.Fatalf("parser %d: %s", i, problemOf(err).JSON())
			}
		}
		var other struct {
			Records []struct{ Value json.RawMessage }
		}
		if errs[0] != nil {
			return
		}
		if err := json.Unmarshal(body, &other); err != nil || len(other.Records) != len(records) {
			t.Fatalf("%d records, but %d: %v", len(records), len(other.Records), err)
		}
		for i, r := range other.Records {
			var text string
			if json.Unmarshal(r.Value, &text) == nil && text != string(records[i].Value) {
				t.Fatalf("value %q, but %q", records[i].Value, text)
			}
		}
	})
}

// FuzzBytes: any bytes are written on one line, and read as they were.
func FuzzBytes(f *testing.F) {
	for _, seed := range []string{"", "[\r\n1]\n", "a\r\n\ndata: b", "\xff", "\xed\xa0\x80", "\"\\\x00\u2028"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, v []byte) {
		line := appendRecordWith(nil, &front.Stored{Record: front.Record{ID: string(v), Key: v, Value: v,
			Headers: []front.Header{{Name: string(v), Value: v}}}}, appendJSON)
		if !json.Valid(line) || !utf8.Valid(line) || bytes.ContainsAny(line, "\r\n") {
			t.Fatalf("%q", line)
		}
		w, _, err := parseProduce(fmt.Appendf(nil, `{"records":[{"value":%s}]}`, appendBytes(nil, v)), testLimits)
		if err != nil || !reflect.DeepEqual(w.records[0].Value, v) {
			t.Fatalf("%+v, %v", w, err)
		}
	})
}

func TestCursor(t *testing.T) {
	const id = "AQAAAAAAAAAAAAAAAAAAAA"
	want := cursor{[16]byte{1}, []place{{0, 5}, {1<<31 - 1, 1<<63 - 1}}}
	if got, ok := parseCursor(id + ".0:5.2147483647:9223372036854775807"); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, ok)
	}
	for _, bad := range []string{"", id, id + ".", id + ".0", id + ".0:-1", id + ".0:01", id + ".1:0.0:0", id + ".0:0.0:0",
		id + "AA.0:0", "AQ.0:0", "AAAAAAAAAAAAAAAAAAAAAA.0:0", id + ".2147483648:0"} {
		if _, ok := parseCursor(bad); ok {
			t.Errorf("%q is accepted", bad)
		}
	}
}

func FuzzCursor(f *testing.F) {
	f.Add("AQAAAAAAAAAAAAAAAAAAAA.0:5.3:0")
	f.Add("earliest")
	f.Fuzz(func(t *testing.T, text string) {
		c, ok := parseCursor(text)
		if !ok {
			return
		}
		if _, plain := parseOffset(text); plain || len(c.places) == 0 || strings.ContainsAny(text, "\r\n\x00") {
			t.Fatalf("accepted as %+v", c)
		}
		for i, p := range c.places {
			if p.partition < 0 || p.next < 0 || i > 0 && c.places[i-1].partition >= p.partition {
				t.Fatalf("accepted as %+v", c)
			}
		}
	})
}
