package fronttag

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func FuzzMirrorTags(f *testing.F) {
	f.Add([]byte("\x02endoffstidsfloordr/1"))
	f.Add([]byte("\x01thetoken"))
	f.Add([]byte(`{"token":"7:1:1","partitions":{"a":[0]},"groups":["Zw=="]}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		var tags kmsg.Tags
		for _, number := range []uint32{Tag, mirrorTag, holdTag, idFloorTag, inheritTag} {
			tags.Set(number, b)
		}
		_, mirrored := MirroredOf(&tags)
		if _, ordinary := ConditionsOf(&tags); ordinary && mirrored {
			t.Fatal("an older broker would take a mirror's batch for a client's")
		}
		roundTrip(t, &tags, MirroredOf, Mirrored.Attach)
		roundTrip(t, &tags, AdmissionOf, Admission.Attach)
		roundTrip(t, &tags, HoldOf, Hold.Attach)
		if in, ok := InheritanceOf(&tags); !ok && in.Token != "" {
			t.Fatalf("a malformed tag gives the token %q", in.Token)
		}
		if floor := IDFloorOf(&tags); floor != 0 && len(b) != 8 {
			t.Fatalf("a malformed tag gives the floor %d", floor)
		}
	})
}

func roundTrip[T comparable](t *testing.T, tags *kmsg.Tags, read func(*kmsg.Tags) (T, bool), set func(T, *kmsg.Tags)) {
	t.Helper()
	want, _ := read(tags)
	var again kmsg.Tags
	set(want, &again)
	if got, ok := read(&again); !ok || got != want {
		t.Fatalf("%+v comes back as %+v", want, got)
	}
}
