package grouphold

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestAListThatIsTooLongCoversAllTopics(t *testing.T) {
	var topics []string
	for i := range 200 {
		topics = append(topics, fmt.Sprint(strings.Repeat("x", 200), i))
	}

	h := Of(map[string]string{EnableSetting: "true", TopicsSetting: Format(topics)})
	if !h.HasAll() || !h.Has(topics[199]) {
		t.Errorf("the hold is %+v", h)
	}
}

func FuzzTopics(f *testing.F) {
	for _, list := range []string{"", "b, a,,b", "a,*", "pay*", "a b"} {
		f.Add(list)
	}

	f.Fuzz(func(t *testing.T, list string) {
		h := Of(map[string]string{EnableSetting: "true", TopicsSetting: list})
		if CheckTopics(list) != nil || !Fits(h.Topics) {
			return
		}

		if again := Parse(Format(h.Topics)); !slices.Equal(again, h.Topics) {
			t.Errorf("%q reads as %q, and then as %q", list, h.Topics, again)
		}
		for entry := range strings.SplitSeq(list, ",") {
			if name := strings.TrimSpace(entry); name != "" && !h.Has(name) {
				t.Errorf("%q does not cover %q", list, name)
			}
		}
	})
}
