package tidy

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// excerpt is a fenced block after a paragraph that ends with a colon, and before it a link to an example's file or from
// the README to a guide.
var excerpt = regexp.MustCompile("(?s)\\]\\(((?:[./]+/examples|docs)/[^)#]+)[^)]*\\):\n\n```\\w+\n(.*?)\n```")

// TestManualExcerpts: the manual's loops stand in the examples that it names, but for indentation. A line of three
// dots leaves something out.
func TestManualExcerpts(t *testing.T) {
	pages := map[string]int{"docs/transactions.md": 4, "docs/queue-reference.md": 1, "README.md": 1}

	for page, want := range pages {
		found := excerpt.FindAllStringSubmatch(unindented(t, page), -1)
		if len(found) != want {
			t.Errorf("%s has %d excerpts, want %d", page, len(found), want)
		}

		for _, match := range found {
			file := path.Join(path.Dir(page), match[1])
			for part := range strings.SplitSeq(match[2], "\n...\n") {
				if !strings.Contains(unindented(t, file), "\n"+part+"\n") {
					t.Errorf("%s shows lines that %s does not have:\n%s", page, file, part)
				}
			}
		}
	}
}

func unindented(t *testing.T, name string) string {
	all := lines(t, name)
	for i, line := range all {
		all[i] = strings.TrimSpace(line)
	}
	return strings.Join(all, "\n")
}
