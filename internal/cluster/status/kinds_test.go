package status

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite docs/reference/findings.md")

const findingsIntro = `<!-- Written from kinds.go by: go test ./internal/cluster/status -update -->
# Findings

A *finding* is a problem that a node has found in its files, on its disk or in its settings. ` +
	"`sekali cluster status`" + ` lists
them, each with its kind, what was found and the next step. This page explains every kind.

A finding is *open* while it puts something at risk. A cluster with an open finding is not healthy. Any other finding is
*resolved*, and only tells you what happened. A [metric](../monitoring.md) counts both, by kind.

If a finding gives a command, use that command rather than the general advice here. It has the right names and offsets.
`

// TestFindingsPage: the manual's page says what the table says.
func TestFindingsPage(t *testing.T) {
	var page strings.Builder
	page.WriteString(findingsIntro)
	for _, subject := range Subjects {
		fmt.Fprintf(&page, "\n## %s\n", subject.Title)
		for _, k := range subject.Kinds {
			if k.Meaning == "" || k.Risk == "" || k.Next == "" {
				t.Errorf("%s lacks its meaning, its risk or its next step", k.Name)
			}
			fmt.Fprintf(&page, "\n### %s\n\n%s\n\n- **Are records at risk?** %s\n- **Next step.** %s\n",
				k.Name, k.Meaning, k.Risk, k.Next)
		}
	}

	const file = "../../../docs/reference/findings.md"
	if *update {
		if err := os.WriteFile(file, []byte(page.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if have, err := os.ReadFile(file); err != nil || string(have) != page.String() {
		t.Errorf("docs/reference/findings.md is out of date (%v); run: go test ./internal/cluster/status -update", err)
	}
}
