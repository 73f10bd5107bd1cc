package respell

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"
	"unicode/utf8"
)

// The keys are what Jackson 2.21 gives for ObjectMapper.writeValueAsBytes(readTree(sent)).
var spellings = []struct{ sent, value, key string }{
	{`"Jos\u00e9 \/ \u0026"`, `"José / &"`, `"José / &"`},
	{`"\ud83d\ude00😀"`, `"😀😀"`, `"\uD83D\uDE00\uD83D\uDE00"`},
	{`"\u001f\u0008\u000b\u000c\ud800"`, `"\u001F\b\u000B\f\uD800"`, `"\u001F\b\u000B\f\uD800"`},
	{`{ "b\\" : "1.50\"", "a": true }`, `{"b\\":"1.50\"","a":true}`, `{"b\\":"1.50\"","a":true}`},
	{`[1.50, 1e2, -0, -0.0, 1E7]`, `[1.50,1e2,-0,-0.0,1E7]`, `[1.5,100.0,0,-0.0,1.0E7]`},
	{`[0.001,0.0001,12345678.9]`, `[0.001,0.0001,12345678.9]`, `[0.001,1.0E-4,1.23456789E7]`},
	{`12345678901234567890123`, `12345678901234567890123`, `12345678901234567890123`},
}

func TestSpellings(t *testing.T) {
	for _, s := range spellings {
		if value, key := Value([]byte(s.sent)), Key([]byte(s.sent)); string(value) != s.value || string(key) != s.key {
			t.Errorf("%s is %s as a value and %s as a key", s.sent, value, key)
		}
	}
}

// FuzzSpellings: each spelling means what was sent, and another library's escapes do not change it.
func FuzzSpellings(f *testing.F) {
	for _, s := range spellings {
		f.Add([]byte(s.sent))
	}
	f.Fuzz(func(t *testing.T, sent []byte) {
		var want, got any
		var compact, escaped bytes.Buffer
		if !utf8.Valid(sent) || json.Unmarshal(sent, &want) != nil || json.Compact(&compact, sent) != nil {
			return
		}
		if out := Compact(sent); !bytes.Equal(out, compact.Bytes()) {
			t.Fatalf("compacted to %s", out)
		}
		json.HTMLEscape(&escaped, sent)
		for _, spell := range []func([]byte) []byte{Value, Key} {
			out := spell(sent)
			if err := json.Unmarshal(out, &got); err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("%s means something else: %v", out, err)
			}
			if !bytes.Equal(spell(out), out) || !bytes.Equal(spell(escaped.Bytes()), out) {
				t.Fatalf("%s is not the only spelling", out)
			}
		}
	})
}
