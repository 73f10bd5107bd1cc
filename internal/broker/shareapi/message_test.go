package shareapi

import (
	"context"
	"strings"
	"testing"
)

func TestAReadThatTimesOutMayBeTheBuckets(t *testing.T) {
	if text := *messageOf(codeOf(context.DeadlineExceeded)); !strings.Contains(text, "sekali tier status") {
		t.Errorf("a worker is told: %s", text)
	}
}
