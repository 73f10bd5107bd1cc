package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/sekalitest"
)

// TestConsumeOutlastsAnElection lets the election begin at each of the command's first requests in turn.
func TestConsumeOutlastsAnElection(t *testing.T) {
	for request, places := range map[kmsg.Key]int{kmsg.Metadata: 3, kmsg.ListOffsets: 3} {
		for skip := range places {
			t.Run(fmt.Sprint(request.Name(), skip), func(t *testing.T) {
				t.Parallel()
				b := sekalitest.Start(t, sekalitest.Topic("t", 1))
				x := toolsOf(t, b)
				x.feeds("a\nb\n", exitOK, "produce t")

				b.Inject(sekalitest.Rule{Request: request, Topic: "t", Skip: skip, Times: 2,
					Do: sekalitest.Refuse(kerr.LeaderNotAvailable.Code)})
				if code, out, errs := x.run("consume", "t", "-e"); code != exitOK || out != "a\nb\n" {
					t.Errorf("status %d: %q, %s", code, out, errs)
				}
			})
		}
	}
}

func TestConsumeGivesUpWithoutALeader(t *testing.T) {
	for skip := range 3 {
		t.Run(fmt.Sprint(skip), func(t *testing.T) {
			t.Parallel()
			b := sekalitest.Start(t, sekalitest.Topic("t", 1))
			x := toolsOf(t, b)
			x.feeds("a\n", exitOK, "produce t")

			b.Inject(sekalitest.Rule{Request: kmsg.Metadata, Topic: "t", Skip: skip, Times: -1,
				Do: sekalitest.Refuse(kerr.LeaderNotAvailable.Code)})
			code, out, errs := x.run("consume", "t", "-e", "--timeout", "1s")
			if code != exitFailed || !strings.Contains(errs, kerr.LeaderNotAvailable.Message) {
				t.Errorf("status %d: %q, %s", code, out, errs)
			}
		})
	}
}
