package tidy

import (
	"go/ast"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestNoRawMarkup: nothing lets a client's text past the escaping of html/template, or hands a string to the
// browser's parser inside a page.
func TestNoRawMarkup(t *testing.T) {
	trusted := []string{"CSS", "HTML", "HTMLAttr", "JS", "JSStr", "Srcset", "URL"}
	for _, s := range sources(t) {
		selectors(s, func(n ast.Node, path, name string) {
			if path == "html/template" && slices.Contains(trusted, name) ||
				path == "text/template" && strings.HasPrefix(s.pkg, "internal/web") {
				t.Errorf("%s: %s.%s is not escaped", s.at(n), path, name)
			}
		})
	}
	sinks := regexp.MustCompile(`innerHTML|outerHTML|insertAdjacentHTML|setHTMLUnsafe|document\.write|\beval\(`)
	web, scripts := os.DirFS("../../web"), 0
	err := fs.WalkDir(web, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".js") && !strings.HasSuffix(path, ".html") {
			return err
		}
		scripts++
		text, err := fs.ReadFile(web, path)
		if sink := sinks.Find(text); sink != nil {
			t.Errorf("internal/web/%s uses %s", path, sink)
		}
		return err
	})
	if err != nil || scripts == 0 {
		t.Errorf("%d scripts and templates read: %v", scripts, err)
	}
}
