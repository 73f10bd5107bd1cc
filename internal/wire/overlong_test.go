package wire

import (
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAMessageThatIsTooLongIsCut(t *testing.T) {
	message := strings.Repeat("é", math.MaxInt16)
	sent := &kmsg.CreateTopicsResponse{Version: 4, Topics: []kmsg.CreateTopicsResponseTopic{
		{Topic: "a"},
		{Topic: "b", ErrorCode: 17, ErrorMessage: &message},
	}}
	f := Encode(Header{Key: sent.Key(), Version: sent.Version}, sent)
	defer f.Release()

	got := &kmsg.CreateTopicsResponse{Version: sent.Version}
	if err := got.ReadFrom(f.Whole()[8:]); err != nil {
		t.Fatal(err)
	}
	if b := got.Topics[1]; b.ErrorCode != 17 || *b.ErrorMessage != message[:math.MaxInt16-1] {
		t.Errorf("code %d, with a message of %d bytes", b.ErrorCode, len(*b.ErrorMessage))
	}
	if len(message) != 2*math.MaxInt16 {
		t.Error("the caller's string has changed")
	}
}
