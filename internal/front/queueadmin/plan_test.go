package queueadmin

import (
	"strings"
	"testing"

	"sekali/internal/front"
	"sekali/internal/share"
)

func FuzzParseLetter(f *testing.F) {
	f.Add("group=q topic=t partition=0 offset=7 delivery.count=2 reason=closed")
	f.Add("group=q topic=t partition=-1 offset=7 delivery.count=99999")
	f.Add("group=other topic=t partition=0 offset=7 delivery.count=2")
	f.Fuzz(func(t *testing.T, text string) {
		var headers []front.Header
		for word := range strings.FieldsSeq(text) {
			name, value, _ := strings.Cut(word, "=")
			headers = append(headers, front.Header{Name: "__dlq.errors." + name, Value: []byte(value)})
		}
		if l, ok := parseLetter(headers, "q"); ok && (!strings.Contains(text, "group=q") || l.Partition < 0 ||
			l.Offset < 0 || l.Count > share.CountMax || len(l.Reason) > share.ReasonMax) {
			t.Fatalf("read %+v", l)
		}
	})
}
