package adminapi

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAListGrowsNoLongerThanAResponseCanHold(t *testing.T) {
	own := map[string]string{}
	add := func(item string) bool {
		op := kmsg.IncrementalAlterConfigsRequestResourceConfig{
			Name: "list", Op: kmsg.IncrementalAlterConfigOpAppend, Value: new(strings.Repeat(item, 20_000)),
		}
		return applyOp(own, op, func(string) (string, bool) { return "", true }) == nil
	}

	if first, second := add("a"), add("b"); !first || second {
		t.Errorf("the first item is accepted: %v, and the second: %v", first, second)
	}
}
