package wire

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The body goes back to a pool before the request is executed, and private tags are read only then.
func TestDecodeCopiesTagValues(t *testing.T) {
	const value = "the value"
	var tags kmsg.Tags
	tags.Set(1000, []byte(value))
	end := &kmsg.EndTxnRequest{Version: 3, UnknownTags: tags}
	commit := &kmsg.TxnOffsetCommitRequest{Version: 5, Topics: []kmsg.TxnOffsetCommitRequestTopic{
		{Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{UnknownTags: tags}}}}}
	for _, sent := range []kmsg.Request{end, commit} {
		body := sent.AppendTo(nil)
		got, err := Decode(Header{Key: sent.Key(), Version: sent.GetVersion()}, body)
		if err != nil {
			t.Fatal(err)
		}
		want := string(body)
		clear(body)
		if again := string(got.AppendTo(nil)); again != want {
			t.Errorf("%T changes with its body: %q, want %q", got, again, want)
		}
	}
}
