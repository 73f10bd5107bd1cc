package main

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Marks around the table in docs/kafka-differences.md.
const (
	tableBegin = "<!-- differences: written by compat/kafka -table -->"
	tableEnd   = "<!-- end of differences -->"
)

// differencesTable is the list of expectations as a table, with a row for each reason.
func differencesTable() string {
	var b strings.Builder
	var order []string
	groups := map[string][]expectation{}
	for _, e := range expectations() {
		if groups[e.reason] == nil {
			order = append(order, e.reason)
		}
		groups[e.reason] = append(groups[e.reason], e)
	}
	b.WriteString(tableBegin + "\n\n| | area | difference | Kafka returns | sekali returns |\n|---|---|---|---|---|\n")
	for i, reason := range order {
		var areas, kafka, sekali []string
		for _, e := range groups[reason] {
			areas = append(areas, area(e.script))
			if k, s := errorName(e.kafka), errorName(e.sekali); k != s && k != "" && s != "" {
				kafka, sekali = append(kafka, k), append(sekali, s)
			}
		}
		fmt.Fprintf(&b, "| %d | %s | %s | %s | %s |\n", i+1, cell(areas), reason, cell(kafka), cell(sekali))
	}
	b.WriteString("\n" + tableEnd + "\n")
	return b.String()
}

// area names what a script is about.
func area(script string) string {
	for _, a := range [][2]string{
		{"^txn-", "transactions"}, {"^group-", "groups"}, {"-configs$", "settings"}, {"^fetch-", "fetch"},
		{"topic|^metadata$|^delete-records$", "topics"}, {"^api-versions$", "requests"}, {"^list-offsets$", "offsets"},
		{"-quotas$|^throttling$", "quotas"},
	} {
		if regexp.MustCompile(a[0]).MatchString(script) {
			return a[1]
		}
	}
	return "produce"
}

var firstCode = regexp.MustCompile(`code (-?\d+)`)

// errorName names the first error code in the text of a response; empty if it has none.
func errorName(response string) string {
	m := firstCode.FindStringSubmatch(response)
	if m == nil {
		return ""
	}
	code, _ := strconv.ParseInt(m[1], 10, 16) // digits, by the pattern
	if code == 0 {
		return "success"
	}
	return "`" + kerr.TypedErrorForCode(int16(code)).Message + "`"
}

// cell lists each of the words once.
func cell(words []string) string {
	slices.Sort(words)
	return strings.Join(slices.Compact(words), ", ")
}
