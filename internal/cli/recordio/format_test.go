package recordio

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func FuzzEscapedRecordsStayText(f *testing.F) {
	const controls = "\x1b\u009b\u202e"
	f.Add(`%t %p %o %k %v %h %T %d %K %S %x %%\n`, []byte(controls))
	f.Add(`%v%`, []byte("\xff"+controls))
	f.Fuzz(func(t *testing.T, format string, field []byte) {
		layout, _ := ParseLayout(format)
		r := &kgo.Record{Key: field, Value: field, Headers: []kgo.RecordHeader{{Key: string(field), Value: field}}}
		for _, asJSON := range []bool{false, true} {
			var out strings.Builder
			w := NewWriter(&out, Output{JSON: asJSON, Keys: true, Headers: true, Layout: layout, Escape: true})
			if w.Write(r) != nil || w.Flush() != nil ||
				strings.ContainsAny(out.String(), controls) && !strings.ContainsAny(format, controls+"\ufffd") {
				t.Errorf("%q gives %q", format, out.String())
			}
		}
	})
}
