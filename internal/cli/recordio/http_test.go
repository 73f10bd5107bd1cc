package recordio

import (
	"fmt"
	"strings"
	"testing"
)

var (
	withIDs   = Input{JSON: true, TopicIDHeader: func() string { return "mid" }}
	httpLines = map[string]string{
		`{"id":"p","value":"75","headers":[{"name":"a","value":"b"}]}`: `"75" [{"mid" "p"} {"a" "b"}]`,
		`{"offset":0,"value":{"base64":"/w=="},"headers":[]}`:          `"\xff" []`,
		`{"value":{ "json" : "a" },"id":null}`:                         `"\"a\"" []`,
		`{"id":{"base64":"/w=="},"headers":[{"name":{"base64":""}}]}`:  `"" [{"mid" "\xff"} {"" ""}]`,
		`{"value":{"json":1}}`:                                         `"{\"json\":1}" []`,
		`{"topic":"t","offset":0,"value":{"base64":1}}`:                `"{\"base64\":1}" []`,
		`{"id":null,"value":{"json":1,"b":2}}`:                         `"{\"json\":1,\"b\":2}" []`,
		`{"id":null,"value":{"base64":"%"}}`:                           "illegal base64",
		`{"value":"a","transaction":"committed"}`:                      `"a" []`,
		`{"value":"a","transaction":"aborted"}`:                        "has not committed",
		`{"id":""}`:                                                    "its id has 0 bytes",
		`{"id":"a","headers":[{"key":"mid","value":"b"}]}`:             "another id",
		`{"headers":[{"key":"a","name":"b"}]}`:                         "both a key and a name",
	}
)

func TestRecordsOfHTTP(t *testing.T) {
	for line, want := range httpLines {
		records, err := readAll(line, withIDs)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%q %q", records[0].Value, records[0].Headers)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
	if _, err := readAll(`{"id":"a"}`, Input{JSON: true}); !strings.Contains(fmt.Sprint(err), "no message ids") {
		t.Errorf("an id for a topic without ids: %v", err)
	}
}

// What a line shows of its form must not reach the next one.
func FuzzJSONLines(f *testing.F) {
	for line := range httpLines {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		records, err := readAll("{}    \n"+line+"\n"+`{"value":{"json":1}}`, withIDs)
		if err != nil {
			return
		}
		if last := records[len(records)-1]; string(last.Value) != `{"json":1}` || last.Headers != nil {
			t.Fatalf("%+v", last)
		}
	})
}
