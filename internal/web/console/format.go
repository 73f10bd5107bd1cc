package console

import (
	"fmt"
	"html/template"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/dustin/go-humanize"
)

// shownMax is how many characters of a name a page shows.
const shownMax = 256

// helpers are the functions of the templates. All return plain strings, which html/template escapes.
func helpers() template.FuncMap {
	return template.FuncMap{
		"text": text, "short": short, "content": content, "binary": binary, "rate": rate, "span": span,
		"moment": moment, "ids": ids, "term": term, "ticks": ticks,
		"count":  count,
		"plural": plural,
		"total":  func(n float64) string { return humanize.Commaf(math.Round(n)) },
		"bytes":  func(n int64) string { return humanize.IBytes(uint64(max(n, 0))) },
		"odd":    func(n int) bool { return n%2 == 1 },
		"pair":   func(a, b any) []any { return []any{a, b} },
	}
}

// invisible reports whether r is a control, direction or other character without a glyph of its own. The zero-width
// joiners are ordinary spelling in Persian, in Indic scripts and in emoji.
func invisible(r rune) bool { return !unicode.IsGraphic(r) && !unicode.Is(unicode.Join_Control, r) }

// escaped writes invisible characters but those in keep, and bytes that are not UTF-8, as in a Go string.
func escaped(s, keep string, most int) string {
	var b strings.Builder
	for n := 0; len(s) > 0; n++ {
		if n == most {
			return b.String() + "…"
		}

		r, size := utf8.DecodeRuneInString(s)
		invalid := r == utf8.RuneError && size == 1
		hidden := invisible(r) && !strings.ContainsRune(keep, r)
		if invalid || hidden {
			b.WriteString(strings.Trim(strconv.QuoteToASCII(s[:size]), `"`))
		} else {
			b.WriteString(s[:size])
		}
		s = s[size:]
	}
	return b.String()
}

// text is a whole name or message, on one line.
func text(s string) string { return escaped(s, "", -1) }

// short is text for a name that a client chose, which may be very long.
func short(s string) string { return escaped(s, "", shownMax) }

// ticks splits a message at the backticks around its commands, so the parts at odd indexes are commands. A backtick in
// a user's name splits nothing, since a message quotes names as Go does, and in a command as a shell does.
func ticks(s string) (parts []string) {
	start := 0
	for i := 0; i < len(s); i++ {
		switch inCommand := len(parts)%2 == 1; {
		case s[i] == '`':
			parts, start = append(parts, s[start:i]), i+1
		case !inCommand && s[i] == '"':
			quoted, _ := strconv.QuotedPrefix(s[i:]) // empty for a lone quotation mark
			i += max(len(quoted)-1, 0)
		case inCommand && s[i] == '\\':
			i++
		case inCommand && s[i] == '\'':
			i += strings.IndexByte(s[i+1:], '\'') + 1
		}
	}
	return append(parts, s[start:])
}

// whole drops a character that the end of a clipped field cut in two.
func whole(f Field) []byte {
	b := f.Bytes
	for cut := 0; f.Size > len(f.Bytes) && cut < utf8.UTFMax-1 && len(b) > 0 && !utf8.Valid(b); cut++ {
		b = b[:len(b)-1]
	}
	return b
}

func binary(f Field) bool { return !utf8.Valid(whole(f)) }

// content is a key, value, header or reason: as text with its lines, or, if it is not UTF-8, with the escapes that a
// search reads.
func content(f Field) string {
	if binary(f) {
		return text(strings.ReplaceAll(string(f.Bytes), `\`, `\\`))
	}
	return escaped(string(whole(f)), "\n\t", -1)
}

// count takes an int or int64.
func count(n any) string {
	if small, ok := n.(int); ok {
		n = int64(small)
	}
	large, _ := n.(int64)
	return humanize.Comma(large)
}

// plural is a count with its noun, such as "1 node" or "3 nodes".
func plural(n any, noun string) string {
	if count(n) != "1" {
		noun += "s"
	}
	return count(n) + " " + noun
}

// rate has about three digits, and never shows a rate above zero as 0.
func rate(n float64) string {
	switch {
	case n == 0:
		return "0"
	case n < 0.01:
		return "<0.01"
	case n < 10:
		return strconv.FormatFloat(n, 'f', 2, 64)
	case n < 100:
		return strconv.FormatFloat(n, 'f', 1, 64)
	case n < 1e9:
		return humanize.Comma(int64(math.Round(n)))
	}
	return strconv.FormatFloat(n, 'g', 3, 64)
}

// span is a duration in its two largest units.
func span(d time.Duration) string {
	two := func(large, small time.Duration, a, b string) string {
		if rest := d % large / small; rest > 0 {
			return fmt.Sprintf("%d %s %d %s", d/large, a, rest, b)
		}
		return fmt.Sprintf("%d %s", d/large, a)
	}

	switch {
	case d < time.Second:
		return "under 1 s"
	case d < time.Minute:
		return fmt.Sprintf("%d s", d/time.Second)
	case d < time.Hour:
		return two(time.Minute, time.Second, "min", "s")
	case d < 24*time.Hour:
		return two(time.Hour, time.Minute, "h", "min")
	}
	return two(24*time.Hour, time.Hour, "d", "h")
}

func moment(ms int64) string {
	if ms < 0 {
		return "no timestamp"
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02 15:04:05.000 UTC")
}

func ids(all []int32) string {
	if len(all) == 0 {
		return "none"
	}
	words := make([]string, len(all))
	for i, id := range all {
		words[i] = strconv.Itoa(int(id))
	}
	return strings.Join(words, ", ")
}

// badge is a short verdict. Its tone is a class of the style sheet: good, info, warn, bad or none.
type badge struct{ Tone, Text string }

func percent(part, all int64) int64 {
	if all <= 0 {
		return 0
	}
	return int64(math.Round(100 * float64(part) / float64(all)))
}
