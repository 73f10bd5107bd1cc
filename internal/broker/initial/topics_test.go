package initial

import (
	"fmt"
	"strings"
	"testing"

	"sekali/internal/storage/store"
)

func TestParseTopics(t *testing.T) {
	topics, err := ParseTopics(" a:3:1\nb:1:2:compact,delete ")
	if got := fmt.Sprint(topics); err != nil || got != "[{a 3 1 map[]} {b 1 2 map[cleanup.policy:compact,delete]}]" {
		t.Errorf("%s, %v", got, err)
	}

	for _, entry := range []string{"a", "a:3", "a:0:1", "a:1:-1", "a:x:1", "a/b:1:1", "a:1:1:compcat", "a:1:1:compact:x"} {
		if _, err := ParseTopics("ok:1:1 " + entry); err == nil || !strings.Contains(err.Error(), entry) {
			t.Errorf("%s: %v", entry, err)
		}
	}
}

func FuzzParseTopics(f *testing.F) {
	f.Add("a:3:1 b:1:2:compact")
	f.Fuzz(func(t *testing.T, list string) {
		topics, _ := ParseTopics(list)
		for _, topic := range topics {
			if store.CheckName(topic.Name) != nil || topic.Partitions < 1 || topic.Replicas < 1 {
				t.Errorf("%q gives %+v", list, topic)
			}
		}
	})
}
