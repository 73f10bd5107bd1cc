package shareroute

import (
	"fmt"
	"testing"
	"testing/quick"

	"sekali/internal/share"
)

// same compares values without telling an empty list from none.
func same(a, b any) bool { return fmt.Sprintf("%+v", a) == fmt.Sprintf("%+v", b) }

// survives reports that v is decoded as it was, and not at all without its last byte.
func survives[T any](v T, fields func(*codec, *T)) bool {
	b := encode(&v, fields)
	got, ok := decode(b, fields)
	_, cut := decode(b[:len(b)-1], fields)
	return ok && !cut && same(v, got)
}

// The values are made by reflection, so a field that the codec lacks fails the test.
func TestEveryFieldTravels(t *testing.T) {
	both := func(c share.Call, r share.Reply) bool {
		return survives(c, (*codec).call) && survives(r, (*codec).reply)
	}
	if err := quick.Check(both, &quick.Config{MaxCount: 20}); err != nil {
		t.Fatal(err)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(encode(&share.Call{Group: "g", Parts: []share.Part{{Acks: make([]share.Ack, 2)}}}, (*codec).call))
	f.Add(encode(&share.Reply{Parts: []share.PartReply{{Grants: make([]share.Span, 2)}}}, (*codec).reply))
	f.Add(encode(&notice{"g", share.TP{Topic: "t", Partition: 1}}, (*codec).notice))
	f.Fuzz(func(t *testing.T, b []byte) {
		stable(t, b, (*codec).call)
		stable(t, b, (*codec).reply)
		stable(t, b, (*codec).notice)
	})
}

func stable[T any](t *testing.T, b []byte, fields func(*codec, *T)) {
	if v, ok := decode(b, fields); ok && !survives(v, fields) {
		t.Errorf("%+v changes when it is encoded again", v)
	}
}

// The bytes are those of 0.3.0, whose messages end before the fields that were added.
func TestMessagesOf030(t *testing.T) {
	call, ok := decode([]byte("\x02g\x02\x04\x06\x00\x02\x00\x00"), (*codec).call)
	if want := (share.Call{Group: "g", Node: 1, MaxRecords: 2, MaxBytes: 3, Exact: true}); !ok || !same(call, want) {
		t.Errorf("%+v, %v", call, ok)
	}
	reply, ok := decode([]byte("\x00\x04\x02\x00"), (*codec).reply)
	if want := (share.Reply{LockMs: 2, Committed: true}); !ok || !same(reply, want) {
		t.Errorf("%+v, %v", reply, ok)
	}
}
