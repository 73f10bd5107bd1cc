package main

import (
	"reflect"
	"regexp"
	"strings"
	"testing"
)

var (
	// testedMark is the comment by which a page asks for TestGuides.
	testedMark = regexp.MustCompile(`(?m)^<!-- tested(?: (after|if): (.+))? -->$`)
	// failsMark ends a command that the page expects to fail.
	failsMark = regexp.MustCompile(`# fails\b.*$`)
	// savedAs ends the paragraph before a fenced block that the reader saves.
	savedAs = regexp.MustCompile("\\bas `([^` ]+)`:$")
)

// guideStep is a command of a page with the lines that it prints, or a file with its lines.
type guideStep struct {
	command string
	file    string
	lines   []string

	sameBlock bool // no prose parts it from the command before
}

// guideSteps returns what a page has its reader do.
func guideSteps(page string) (steps []guideStep) {
	var (
		before string // the last line that was not blank
		fenced bool
		saving bool
		indent string // of the command whose output may follow
	)

	for line := range strings.SplitSeq(page, "\n") {
		text := strings.TrimSpace(line)
		command, isCommand := strings.CutPrefix(text, "$ ")
		last := len(steps) - 1

		switch {
		case strings.HasPrefix(text, "```"):
			fenced = !fenced
			name := savedAs.FindStringSubmatch(before)
			saving = fenced && name != nil
			if saving {
				steps = append(steps, guideStep{file: name[1]})
			}
			indent = ""
		case saving:
			steps[last].lines = append(steps[last].lines, line)
		case fenced || text == "":
		case isCommand && strings.HasPrefix(line, "    "):
			steps = append(steps, guideStep{command: command, sameBlock: indent != ""})
			indent, _, _ = strings.Cut(line, "$")
		case indent == "" || !strings.HasPrefix(line, indent):
			indent = ""
		case steps[last].lines == nil && continues(steps[last].command):
			steps[last].command += "\n" + text
		default:
			steps[last].lines = append(steps[last].lines, text)
		}

		if text != "" {
			before = text
		}
	}
	return steps
}

// continues reports whether a shell would ask for another line of the command.
func continues(command string) bool {
	command, _, _ = strings.Cut(command, "  # ")
	inQuotes := strings.Count(command, "'")%2 == 1
	return inQuotes || strings.HasSuffix(command, `\`) || strings.HasSuffix(command, "|")
}

// fitsPage reports whether an output is what the page shows. Blank lines and the width of columns do not count. Within
// a line "..." stands for any text, and as a line of its own for any number of lines.
func fitsPage(shown, output string) bool {
	pattern := "^"
	for _, line := range squeezedLines(shown) {
		if line == "..." {
			pattern += `(?:.*\n)*`
		} else {
			pattern += strings.ReplaceAll(regexp.QuoteMeta(line), `\.\.\.`, ".*") + `\n`
		}
	}

	var got strings.Builder
	for _, line := range squeezedLines(output) {
		got.WriteString(line + "\n")
	}
	return regexp.MustCompile(pattern + "$").MatchString(got.String())
}

func squeezedLines(text string) (lines []string) {
	for line := range strings.SplitSeq(text, "\n") {
		if words := strings.Fields(line); len(words) > 0 {
			lines = append(lines, strings.Join(words, " "))
		}
	}
	return lines
}

func TestStepsOfAPage(t *testing.T) {
	page := "Save it as `a.txt`:\n\n```text\n    $ kept\n```\n\n```text\n    $ drawn\n```\n\n    not run\n\n" +
		"1. A step:\n\n       $ echo 'a\n           b' \\\n           c\n       a\n\n       b c\n   Prose.\n\n" +
		"    $ true\n    $ false\n"
	want := []guideStep{
		{file: "a.txt", lines: []string{"    $ kept"}},
		{command: "echo 'a\nb' \\\nc", lines: []string{"a", "b c"}},
		{command: "true"},
		{command: "false", sameBlock: true},
	}
	if got := guideSteps(page); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestOutputFitsPage(t *testing.T) {
	for _, c := range []struct {
		shown, output string
		fits          bool
	}{
		{"a  b", "a b\n\n", true},
		{"id ... done", "id 17 done\n", true},
		{"a\n...\nz", "a\nb\nc\nz\n", true},
		{"a ... z", "a \n z\n", false},
		{"a", "a\na\n", false},
		{"a", "", false},
		{"", "a\n", false},
	} {
		if fitsPage(c.shown, c.output) != c.fits {
			t.Errorf("page %q, output %q: want %v", c.shown, c.output, c.fits)
		}
	}
}
