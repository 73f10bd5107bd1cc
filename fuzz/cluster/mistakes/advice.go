package main

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"sekali/fuzz/internal/workload"
)

// command is the arguments of a call of sekali.
type command []string

func (c command) String() string { return "sekali " + strings.Join(c, " ") }

// is reports whether the command begins with these words.
func (c command) is(words ...string) bool {
	return len(c) >= len(words) && slices.Equal(c[:len(words)], words)
}

// confirms reports whether the command has a flag that carries a plan out or accepts a loss.
func (c command) confirms() bool { return slices.ContainsFunc(c, confirmFlag.MatchString) }

const executeFlag = "--execute"

var (
	confirmFlag = regexp.MustCompile(`--execute\b|--accept-[a-z-]*[a-z]`)
	logValue    = regexp.MustCompile(`="(?:[^"\\]|\\.)*"`)

	// A command stands in quotes, or begins after a colon, "see", "run" or an indentation and ends with its clause.
	mention = regexp.MustCompile("`sekali ([^`]+)`|'sekali ([^']+)'|" +
		`(?m)(?:: |\b(?:see|run) |^\s+)sekali ((?:[^,;.(\n]|[,;.(]\S)+?)(?:[,;.](?:\s|$)| \(|  |$)`)
	// Of a message with this form the other commands are only alternatives, whose cost the operator has to weigh.
	marked = regexp.MustCompile(`(?m)\brun: sekali (.+?)(?: \(and \d+ more.*|  .*|$)`)

	word = regexp.MustCompile(`(?:'[^']*'|\\.|[^\s'\\])+`)
	part = regexp.MustCompile(`'[^']*'|\\.`)
)

// commandsIn returns the commands that a text advises. Each of its lines is one message.
func commandsIn(text string) (all []command) {
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "time=") {
			line = logValues(line)
		}
		found := marked.FindAllStringSubmatch(line, -1)
		if found == nil {
			found = mention.FindAllStringSubmatch(line, -1)
		}
		for _, m := range found {
			c := split(strings.Join(m[1:], ""))
			if len(c) > 0 && !slices.ContainsFunc(all, func(known command) bool { return slices.Equal(known, c) }) {
				all = append(all, c)
			}
		}
	}
	return all
}

// logValues returns the quoted values of a log line, each indented on a line of its own.
func logValues(line string) (values string) {
	for _, quoted := range logValue.FindAllString(line, -1) {
		if value, err := strconv.Unquote(quoted[1:]); err == nil {
			values += " " + value + "\n"
		}
	}
	return values
}

// split divides a command line as a shell does, as far as single quotes and backslashes go.
func split(line string) (c command) {
	for _, w := range word.FindAllString(line, -1) {
		c = append(c, part.ReplaceAllStringFunc(w, func(quoted string) string {
			if quoted[0] == '\\' {
				return quoted[1:]
			}
			return quoted[1 : len(quoted)-1]
		}))
	}
	return c
}

var (
	partitionName = regexp.MustCompile(`([\w.-]+)-(\d+)\b`)
	offsetRange   = regexp.MustCompile(`offsets (\d+) to (\d+|the end)`)
)

// rangesIn returns what a plan says will go: each range of offsets with the partition that precedes it on its line.
func rangesIn(plan string) (ranges []workload.Range) {
	for line := range strings.Lines(plan) {
		for _, at := range offsetRange.FindAllStringSubmatchIndex(line, -1) {
			names := partitionName.FindAllStringSubmatch(line[:at[0]], -1)
			if names == nil {
				continue
			}
			name := names[len(names)-1]
			partition, _ := strconv.ParseInt(name[2], 10, 32) // digits, which at worst exceed the range
			first, _ := strconv.ParseInt(line[at[2]:at[3]], 10, 64)
			last, err := strconv.ParseInt(line[at[4]:at[5]], 10, 64)
			if err != nil {
				last = math.MaxInt64
			}
			ranges = append(ranges, workload.Range{Topic: name[1], Partition: int32(partition), First: first, Last: last})
		}
	}
	return ranges
}
