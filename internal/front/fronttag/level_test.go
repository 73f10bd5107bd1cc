package fronttag

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLevelBetweenReleases(t *testing.T) {
	// seen is the level that the tags of 0.5.0 tell by themselves.
	for level, seen := range map[int]int{0: 0, 4: 0, 5: 5, 6: 6, 7: 6, 300: 6} {
		var tags, old kmsg.Tags
		AttachLevel(&tags, level)
		tags.Each(func(number uint32, value []byte) {
			if number == 1010 || number == 1011 {
				old.Set(number, value)
			}
		})

		if LevelOf(&tags) != level || LevelOf(&old) != seen {
			t.Errorf("level %d is read as %d, and from the old tags as %d", level, LevelOf(&tags), LevelOf(&old))
		}
		if _, delays := findNumber(&old, 1010); delays != (level >= 5) {
			t.Errorf("at level %d, 0.4.0 sees delays: %t", level, delays)
		}
	}
}

func FuzzLevel(f *testing.F) {
	f.Add([]byte{0, 7})
	f.Add([]byte{7})
	f.Fuzz(func(t *testing.T, value []byte) {
		var tags kmsg.Tags
		tags.Set(levelTag, value)
		if level := LevelOf(&tags); level < 0 || (len(value) != 2 && level != 0) {
			t.Errorf("%x is read as level %d", value, level)
		}
	})
}

func TestOnlyANewClusterAwaitsItsLevel(t *testing.T) {
	if AwaitsLevel(new(kmsg.Tags)) {
		t.Error("a node that tells no level awaits one")
	}

	for level, want := range map[int]bool{0: true, 4: false} {
		var tags kmsg.Tags
		AttachLevel(&tags, level)
		if got := AwaitsLevel(&tags); got != want {
			t.Errorf("at level %d: %v, want %v", level, got, want)
		}
	}
}
