package feature

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the manual's tables of features and levels")

// A name is declared here as a constant, and package store exports some of them.
func TestEveryNameHasARow(t *testing.T) {
	declarations := map[string]*regexp.Regexp{
		"features.go":           regexp.MustCompile(`(?m)^\t\w+ += "(.*)"`),
		"../storage/store/*.go": regexp.MustCompile(`\b[fF]eature[A-Z]\w* += "(.*)"`),
	}

	found := 0
	for pattern, declaration := range declarations {
		files, _ := filepath.Glob(pattern)
		for _, file := range files {
			for _, m := range declaration.FindAllStringSubmatch(read(t, file), -1) {
				found++
				if !Known(m[1]) {
					t.Errorf("%s declares the feature %s, which has no row in All", file, m[1])
				}
			}
		}
	}

	if found != len(All) {
		t.Errorf("%d names are declared for %d rows", found, len(All))
	}
}

func TestRowsAreWhole(t *testing.T) {
	for _, f := range All {
		if f.Kind == 0 || (f.When == "") != (f.Kind == Unlisted) || f.Level > Highest {
			t.Errorf("%s lacks its kind or its text, or is above the highest level", f.Name)
		}
		if f.Kind != OfNode && (f.Level > 0) != (f.Adds != "") {
			t.Errorf("%s needs both a level and an entry in the table of levels, or neither", f.Name)
		}

		ofGroups := slices.ContainsFunc(GroupSettings, func(s GroupSetting) bool { return s.Feature == f.Name })
		if found := f.Topic != nil || ofGroups; found != (f.Kind == OfSettings) {
			t.Errorf("%s must have the kind OfSettings exactly if a backup can find it in the settings", f.Name)
		}
	}

	for _, s := range GroupSettings {
		isOwn := strings.HasPrefix(s.Name, "sekali.")
		if s.Doc == "" || isOwn != (s.Type != AsKafka) {
			t.Errorf("%s lacks its text, or has the wrong type", s.Name)
		}
		if isOwn && s.Level() == 0 {
			t.Errorf("%s names no feature with a level, so an earlier release would ignore it", s.Name)
		}
	}
}

func TestLevelsAreWhole(t *testing.T) {
	for i, l := range Levels {
		if l.Number != i+1 {
			t.Errorf("level %d is in place %d", l.Number, i+1)
		}
	}

	mark := Named(fmt.Sprint("cluster-level-", Highest))
	if len(Levels) != Highest || mark.Level != Highest {
		t.Errorf("level %d lacks its row or its mark", Highest)
	}
}

func TestSettingsAreRefusedBelowTheirLevel(t *testing.T) {
	refused := func(err error, name string, need int) {
		t.Helper()
		got, _ := errors.AsType[*LevelError](err)
		if got == nil || *got != (LevelError{name, need - 1, need}) {
			t.Errorf("%s below level %d: %v", name, need, err)
		}
	}

	for _, s := range GroupSettings {
		set, need := map[string]string{s.Name: "1"}, s.Level()
		if need > 0 {
			refused(CheckGroup(need-1, nil, set), s.Name, need)
		}
		if err := errors.Join(CheckGroup(need, nil, set), CheckGroup(0, set, set), CheckGroup(0, set, nil)); err != nil {
			t.Errorf("%s at its level, unchanged or removed: %v", s.Name, err)
		}
	}

	protected := map[string]string{"sekali.protected": "true"}
	refused(CheckTopic(5, nil, protected), "sekali.protected", 6)
	if err := errors.Join(CheckTopic(6, nil, protected), CheckTopic(5, protected, protected)); err != nil {
		t.Error(err)
	}

	for _, window := range []string{"2592000001", " 31d"} {
		refused(CheckTopic(6, nil, map[string]string{idWindow: window}), idWindow+" above 30 days", 7)
	}
	if err := CheckTopic(6, nil, map[string]string{idWindow: "30d"}); err != nil {
		t.Error(err)
	}
}

func TestTheManualHasTheLevels(t *testing.T) {
	var rows []string
	for _, l := range Levels {
		var adds []string
		for _, f := range All {
			if f.Level == l.Number && f.Adds != "" {
				adds = append(adds, f.Adds)
			}
		}
		if l.Adds != "" {
			adds = append(adds, l.Adds)
		}
		rows = append(rows, fmt.Sprintf("| %d | %s | %s |", l.Number, strings.Join(adds, "; "), l.Release))
	}

	checkTable(t, "upgrading.md", "| level | adds | is the highest level of |\n|---|---|---|\n", rows)
}

func TestTheManualHasTheFeatures(t *testing.T) {
	inCopy := map[Kind]string{Listed: "if a node lists it", OfSettings: "if a node lists it, or a setting needs it",
		UntilStop: "no", OfNode: "no"}

	var rows []string
	for _, f := range All {
		if f.Kind != Unlisted {
			rows = append(rows, fmt.Sprintf("| `%s` | %s | %s |", f.Name, f.When, inCopy[f.Kind]))
		}
	}

	checkTable(t, "format/sekali-format.md", "| feature | from when | in a backup |\n|---|---|---|\n", rows)
}

// checkTable compares the rows below a table's head in a page of the manual, or with -update writes them.
func checkTable(t *testing.T, page, head string, rows []string) {
	file := filepath.Join("../../docs", page)
	before, rest, found := strings.Cut(read(t, file), head)
	if !found {
		t.Fatalf("docs/%s has no table with the head %q", page, head)
	}

	have := regexp.MustCompile(`^(\|.*\n)*`).FindString(rest)
	want := strings.ReplaceAll(strings.Join(rows, "\n"), "|  |", "| |") + "\n"
	switch {
	case *update:
		if err := os.WriteFile(file, []byte(before+head+want+rest[len(have):]), 0o644); err != nil {
			t.Fatal(err)
		}
	case have != want:
		t.Errorf("docs/%s is out of date; run: go test ./internal/feature -update", page)
	}
}

func read(t *testing.T, file string) string {
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
