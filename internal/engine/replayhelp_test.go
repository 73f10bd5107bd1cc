package engine

import (
	"strings"
	"testing"
)

func TestOnlyASingleNodeIsAdvisedToUseACopy(t *testing.T) {
	for _, clustered := range []bool{false, true} {
		if help := replayHelp("/data", clustered); strings.Contains(help, "from a copy") == clustered {
			t.Errorf("clustered %v: %s", clustered, help)
		}
	}
}
