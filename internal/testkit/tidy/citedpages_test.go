package tidy

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// citingTypes are the kinds of file that hold messages, comments, alerts and the chart. TestLinks reads the Markdown.
var citingTypes = []string{".go", ".java", ".js", ".py", ".sh", ".html", ".json", ".properties", ".service", ".tpl",
	".txt", ".yaml", ".yml"}

var (
	// pageCitation matches a page of the manual, with a quoted heading before it or an anchor after it.
	pageCitation = regexp.MustCompile(`(?:"([^"]+)" in )?\b(docs/[\w/-]+\.md)(?:#([\w-]+))?`)

	literalBreak = regexp.MustCompile("[\"`]\\s*\\+\\s*[\"`]")
	commentBreak = regexp.MustCompile(`\n\s*(?://|#|\*) *`)
)

// citation is a reference to the manual. The heading and the anchor may be empty.
type citation struct{ heading, page, anchor string }

// citations finds the references in a source text, even those that span string literals or comment lines.
func citations(text string) (all []citation) {
	text = literalBreak.ReplaceAllString(text, "")
	text = commentBreak.ReplaceAllString(text, " ")
	text = strings.ReplaceAll(text, `\"`, `"`)

	for _, m := range pageCitation.FindAllStringSubmatch(text, -1) {
		all = append(all, citation{heading: m[1], page: m[2], anchor: m[3]})
	}
	return all
}

// fault says what the manual lacks, or is empty.
func (c citation) fault() string {
	text, err := os.ReadFile(filepath.Join(home, c.page))
	if err != nil {
		return "the page does not exist"
	}

	page := strings.Split(string(text), "\n")
	isHeading := func(l string) bool { return strings.HasPrefix(l, "#") && strings.TrimLeft(l, "#") == " "+c.heading }
	switch {
	case c.heading != "" && !slices.ContainsFunc(page, isHeading):
		return "the page has no heading " + c.heading
	case c.anchor != "" && !hasHeading(page, c.anchor):
		return "the page has no anchor " + c.anchor
	}
	return ""
}

// citingFiles returns the text of each file of the repository that may cite the manual, by its path.
func citingFiles(t *testing.T) map[string]string {
	t.Helper()
	repository := os.DirFS(home)
	texts := map[string]string{}

	err := fs.WalkDir(repository, ".", func(name string, d fs.DirEntry, err error) error {
		hidden := err == nil && name != "." && strings.HasPrefix(d.Name(), ".")
		switch {
		case err != nil:
			return err
		case d.IsDir() && (hidden || d.Name() == "node_modules" || name == "site" || name == "dist"):
			return fs.SkipDir
		case !d.Type().IsRegular() || !slices.Contains(citingTypes, filepath.Ext(name)):
			return nil
		}

		text, err := fs.ReadFile(repository, name)
		if strings.Contains(string(text), "docs/") {
			texts[name] = string(text)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return texts
}

// TestCitedPagesExist: whoever follows a message, a comment, an alert or the chart finds the page and the heading.
func TestCitedPagesExist(t *testing.T) {
	headings := 0
	for name, text := range citingFiles(t) {
		for _, c := range citations(text) {
			if fault := c.fault(); fault != "" {
				t.Errorf("%s cites %s, but %s", name, c.page, fault)
			}
			if c.heading != "" {
				headings++
			}
		}
	}

	if headings == 0 {
		t.Error("no file cites a heading: the test looks in the wrong place")
	}
}

func TestCitationsAreFound(t *testing.T) {
	// DOCS keeps TestCitedPagesExist from taking these cases for citations.
	for _, c := range []struct {
		text  string
		want  citation
		valid bool
	}{
		{`"see \"Lost " +` + "\n\t" + `"records\" in DOCS/groups.md"`, citation{"Lost records", "groups", ""}, true},
		{"// See \"No such\n// heading\" in DOCS/groups.md.", citation{"No such heading", "groups", ""}, false},
		{"# (DOCS/groups.md#age)", citation{"", "groups", "age"}, true},
		{"DOCS/groups.md#no-such-anchor", citation{"", "groups", "no-such-anchor"}, false},
		{"action: Read DOCS/no-such-page.md.", citation{"", "no-such-page", ""}, false},
	} {
		c.want.page = filepath.Join("docs", c.want.page+".md")
		got := citations(strings.ReplaceAll(c.text, "DOCS", "docs"))
		if !slices.Equal(got, []citation{c.want}) {
			t.Errorf("%s cites %+v, want %+v", c.text, got, c.want)
		}
		if fault := c.want.fault(); (fault == "") != c.valid {
			t.Errorf("%s has the fault %q, want valid: %t", c.text, fault, c.valid)
		}
	}
}
