package tidy

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

var (
	plannedStep = regexp.MustCompile(`(?m)^ +\$1 +\w+ +(\S+)`)
	jobsOfCI    = regexp.MustCompile(`(?m)^ +matrix:\n(?: +#.*\n)* +steps:\n((?: +- .*\n)+)`)
)

// A step that is in no job would never run on GitHub, and nothing there would fail.
func TestEachStepOfCIIsInOneJob(t *testing.T) {
	jobs := map[string]int{} // how many have each step
	for _, list := range captured(t, jobsOfCI, "../../../.github/workflows/ci.yml") {
		for step := range strings.FieldsSeq(strings.ReplaceAll(list, " - ", " ")) {
			jobs[step]++
		}
	}

	for _, step := range captured(t, plannedStep, "../../../.ci/run") {
		if jobs[step] != 1 {
			t.Errorf("the step %s of .ci/run is in %d jobs of ci.yml, want 1", step, jobs[step])
		}
		delete(jobs, step)
	}
	for step := range jobs {
		t.Errorf("ci.yml has the step %s, which .ci/run lacks", step)
	}
}

// captured returns the first group of each match in a file, and fails the test if there is none.
func captured(t *testing.T, pattern *regexp.Regexp, path string) (groups []string) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	for _, match := range pattern.FindAllStringSubmatch(string(text), -1) {
		groups = append(groups, match[1])
	}
	if len(groups) == 0 {
		t.Fatalf("nothing in %s matches %s", path, pattern)
	}
	return groups
}
