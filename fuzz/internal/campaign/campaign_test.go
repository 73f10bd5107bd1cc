package campaign

import (
	"errors"
	"strings"
	"testing"

	"sekali/fuzz/internal/workload"
)

var messages = map[string]string{
	"sekali: /d/sekali.quorum/member/snap/db is damaged; remove /d/sekali.quorum.": moveAside + "sekali.quorum",
	"sekali: sekali.cluster is damaged: remove sekali.cluster, or empty it":        moveAside + "sekali.cluster",
	"sekali: etcd: EOF; start this node again. If that fails, move /d aside":       moveAside + everything,
	"sekali: /d/sekali.replicas is damaged\nRun `sekali check --repair /d`":        repair,
	"sekali: the data directory is an old copy. Empty the data directory":          moveAside + everything,
	"sekali: /d/sekali.format is damaged":                                          "",
	"sekali: unexpected EOF; run sekali check --repair":                            "",
	"sekali: /d/sekali.format is damaged; remove /d/../other/file":                 "",
}

func TestAdvice(t *testing.T) {
	for message, want := range messages {
		log := "sekali: remove sekali.meta\ntime=1 msg=starting\n" + message + "\n"
		got, err := advised(lastMessage(log), "/d", []string{startAgain})
		if got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v; want %q", message, got, err, want)
		}
	}
}

func TestSummaryCountsTheWorstFailure(t *testing.T) {
	const row = "sealed segment | bit"
	got := summary("file | harm", []string{"unused | row", row}, []Result{{Row: row},
		{Row: row, Followed: []string{repair}}, {Row: row, err: errors.Join(ErrStuck, workload.ErrLost)},
		{Row: row, err: errors.New("no ports")}})
	for _, want := range []string{
		"| FAIL: lost | FAIL: not set up |\n", "| sealed segment | bit | 1 | 1 | 1 | 1 |\n", "2 of 4 rounds", "--repair (1)",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in:\n%s", want, got)
		}
	}
}
