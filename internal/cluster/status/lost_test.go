package status

import (
	"fmt"
	"strings"
	"testing"
)

func TestAdviceForAnEmptyISRKeepsWhatIsLeft(t *testing.T) {
	s := Status{Etcd: &Etcd{}, Unhealthy: []Partition{{Condition: Offline}}}
	s.judgePartitions()
	if text := fmt.Sprint(s.Problems); !strings.Contains(text, "keep their directories on former disks") {
		t.Error(text)
	}
}
