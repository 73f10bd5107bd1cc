package share

import (
	"strings"
	"testing"
)

func TestTopicIDsFollowEveryTakeover(t *testing.T) {
	a, b, c, other := [16]byte{0xa0}, [16]byte{0xb0}, [16]byte{0xc0}, [16]byte{0xd0}

	// The topic has moved from a to b to c and back to b.
	list := strings.Join([]string{FormerID(b, a), FormerID(c, b), FormerID(b, c)}, ",")

	for id, want := range map[[16]byte]string{a: "a", b: "bac", c: "cba", other: "d"} {
		got := ""
		for _, text := range TopicIDs(id, list) {
			got += text[:1]
		}
		if got != want {
			t.Errorf("topic %x has had the ids %q, want %q", id[0], got, want)
		}
	}
}
