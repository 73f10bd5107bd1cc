package search

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"sekali/batch"
)

func TestGrepSkipsBatchesByALiteralThatEveryMatchNeeds(t *testing.T) {
	for pattern, want := range map[string]string{
		`pay-7`:                "pay-7",
		`[0-9]+499999$`:        "499999",
		`^a.*"amount":\d+`:     `"amount":`,
		`(euro)+ ?x`:           "euro",
		`\d(euro){2,}`:         "euro",
		`(a longer one)?short`: "short",
		`(euro){0,3}x`:         "x",
		`(?i:euro)cent`:        "cent",
		`abc\x{FFFD}d`:         "abc",
		`abc\x{D800}d`:         "abc",
		`euro|cent`:            "",
		`(?i)euro`:             "",
	} {
		f, err := Terms{Grep: pattern}.Compile()
		if err != nil || string(f.needle) != want {
			t.Errorf("%s looks for %q, want %q: %v", pattern, f.needle, want, err)
		}
	}
}

// textPieces include letters whose other case has another length, and bytes that are not UTF-8.
var textPieces = []string{"a", "b", "ab", "A", "k", "\u212A", "é", "É", "\uFFFD", "\xff", "\xc3", "1", " ", "\n"}

func pick(r *rand.Rand, from ...string) string { return from[r.IntN(len(from))] }

func randomPattern(r *rand.Rand, depth int) string {
	if depth == 0 {
		return pick(r, "a", "b", "ab", "A", "k", "é", "1", `\x{FFFD}`, `\x{D800}`, `\xff`, `\n`, "",
			".", "[ab]", "[aA]", "[^a]", `\d`, "^", "$", `\b`)
	}

	next := func() string { return randomPattern(r, r.IntN(depth)) }
	switch r.IntN(5) {
	case 0:
		return "(" + next() + "|" + next() + ")"
	case 1:
		return "(?:" + next() + ")" + pick(r, "?", "*", "+", "+?", "{0}", "{0,2}", "{2}", "{1,}")
	case 2:
		return pick(r, "(", "(?i:", "(?s:", "(?m:") + next() + ")"
	}
	return next() + next() + next()
}

func randomText(r *rand.Rand) []byte {
	var text strings.Builder
	for range r.IntN(7) {
		text.WriteString(pick(r, textPieces...))
	}
	return append([]byte{}, text.String()...)
}

func TestGrepFindsWhatThePlainRegularExpressionFinds(t *testing.T) {
	r, matchesWithLiteral := rand.New(rand.NewPCG(1, 2)), 0
	for range 3000 {
		pattern := "(?:" + randomPattern(r, 4) + ")"
		plain := regexp.MustCompile(pattern)
		f, err := Terms{Grep: pattern}.Compile()
		must(t, err)

		for range 30 {
			key, value, header := randomText(r), randomText(r), randomText(r)
			record := batch.Record{Key: key, Value: value, Headers: []batch.Header{{Key: "h", Value: header}}}
			var b batch.Builder
			b.Add(record)

			want := plain.Match(key) || plain.Match(value) || plain.Match(header)
			if got := !f.excludes(b.Done(0, -1, -1, -1)) && f.matches(&record, ""); got != want {
				t.Fatalf("%q matches %q, %q or %q: %v, want %v", pattern, key, value, header, got, want)
			}
			if want && len(f.needle) > 0 {
				matchesWithLiteral++
			}
		}
	}

	if matchesWithLiteral < 1000 {
		t.Errorf("only %d matches were of patterns with a literal", matchesWithLiteral)
	}
}
