package main

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Marks around the table in differences.md.
const (
	tableBegin = "<!-- differences: written by compat/kafka -table -->"
	tableEnd   = "<!-- end of differences -->"
)

// differencesTable is the list of expectations as a table for each area, with a row for each reason. A row leaves out
// later steps in which the two brokers have swapped their codes.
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
	rows := map[string]string{}
	for _, reason := range order {
		var kafka, sekali []string
		for _, e := range groups[reason] {
			if k, s := errorName(e.kafka), errorName(e.sekali); k != s && k != "" && s != "" && !slices.Contains(sekali, k) {
				kafka, sekali = append(kafka, k), append(sekali, s)
			}
		}
		rows[area(groups[reason][0].script)] += fmt.Sprintf("| %s | %s | %s |\n",
			errorWord.ReplaceAllString(reason, "`$0`"), cell(kafka), cell(sekali))
	}
	for _, title := range slices.Sorted(maps.Keys(rows)) {
		fmt.Fprintf(&b, "## %s\n\n| What sekali does | Kafka returns | sekali returns |\n|---|---|---|\n%s\n",
			title, rows[title])
	}
	return tableBegin + "\n\n" + b.String() + tableEnd + "\n"
}

// area names what a script is about.
func area(script string) string {
	for _, a := range [][2]string{
		{"^txn-", "Transactions"}, {"^group-", "Consumer groups"}, {"^fetch-|^list-offsets$|-made-again$", "Fetching"},
		{"-configs$|topic|^metadata$|^delete-records$|-quotas$|^throttling$", "Topics, settings and quotas"},
		{"^api-versions$", "Available requests"}, {"^oauth-", "Logins"}, {"^share$", "Queues"},
	} {
		if regexp.MustCompile(a[0]).MatchString(script) {
			return a[1]
		}
	}
	return "Producing"
}

var errorWord = regexp.MustCompile(`[A-Z]+(_[A-Z]+)+`)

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
	return strings.Join(slices.Compact(words), " or ")
}
