package bootstrap

import (
	"strings"
	"testing"
	"time"
)

func TestWaitPromisesNoEndThatThePartitionsLack(t *testing.T) {
	for _, endless := range []bool{false, true} {
		m := &Member{cfg: Config{ResumeAfter: time.Minute, PartitionsAwaitAll: endless}}
		got := m.doubt([]int32{3}, time.Minute)

		promises := strings.Contains(got, "goes on without them")
		namesSetting := strings.Contains(got, "sekali.cluster.trust.flushes=never")
		if promises == endless || namesSetting != endless {
			t.Errorf("endless %v: %s", endless, got)
		}
	}
}
