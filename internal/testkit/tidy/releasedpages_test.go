package tidy

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// citedPages are the pages under docs/ that a released message, alert or configuration file names, each with the
// headings that a message quotes. Add to the list at each release, and remove nothing.
var citedPages = map[string][]string{
	"cluster-operations.md":   {"Damaged records"},
	"cluster.md":              {"After a crash", "A copy that contradicts its leader", "Replacing a disk"},
	"configuration.md":        nil,
	"disk-space.md":           nil,
	"kafka-images.md":         nil,
	"kafka.md":                nil,
	"kubernetes.md":           nil,
	"metadata.md":             {"Two histories"},
	"monitoring.md":           nil,
	"operating.md":            nil,
	"queue-reference.md":      nil,
	"recovery.md":             {"Restoring a whole cluster"},
	"reference/monitoring.md": nil,
	"security.md":             nil,
	"tiering.md":              nil,
	"upgrading.md":            nil,
}

// TestPagesThatReleasesCite: an operator who follows a message of any release finds the page and the heading in
// today's manual.
func TestPagesThatReleasesCite(t *testing.T) {
	for page, headings := range citedPages {
		text, err := os.ReadFile(filepath.Join(home, "docs", page))
		if err != nil {
			t.Errorf("a release cites docs/%s: %v", page, err)
			continue
		}

		all := strings.Split(string(text), "\n")
		for _, heading := range headings {
			matches := func(line string) bool { return strings.TrimLeft(line, "#") == " "+heading && line[0] == '#' }
			if !slices.ContainsFunc(all, matches) {
				t.Errorf("a release cites the heading %q, which docs/%s lacks", heading, page)
			}
		}
	}
}
