package wire

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestWholeIsForFramesThatBorrowNothing(t *testing.T) {
	fetch := func(p FetchPart) *Frame {
		return EncodeFetch(Header{Key: KeyFetch, Version: 12}, &FetchAnswer{Parts: []FetchPart{p}}, nil)
	}
	for name, c := range map[string]struct {
		frame *Frame
		whole bool
	}{
		"produce":            {Encode(Header{Key: KeyProduce}, &kmsg.ProduceResponse{}), true},
		"token":              {Token([]byte("x")), true},
		"empty fetch":        {fetch(FetchPart{Topic: "t"}), true},
		"fetch with records": {fetch(FetchPart{Topic: "t", Records: [][]byte{{1}}}), false},
		"records read later": {fetch(FetchPart{Topic: "t", Later: bytes.NewReader([]byte{1}), LaterBytes: 1}), false},
	} {
		var sent bytes.Buffer
		if err := SendCopy(&sent, []*Frame{c.frame}); err != nil {
			t.Fatal(err)
		}
		if got := c.frame.Whole(); c.whole && !bytes.Equal(got, sent.Bytes()) || !c.whole && got != nil {
			t.Errorf("%s: %x; it sends %x", name, got, sent.Bytes())
		}
		c.frame.Release()
	}
}
