package console

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// An input cannot hold every byte. With the parameter "escapes", these terms are therefore written as in a Go string.
var escapableTerms = []string{"text", "key", "id", "header", "grep"}

// shownForm returns the values for the inputs, such that submitting them searches for the same bytes.
func shownForm(query url.Values) url.Values {
	form := maps.Clone(query)
	hidden := func(name string) bool { return term(query, name) != query.Get(name) }
	if !query.Has("escapes") && slices.ContainsFunc(escapableTerms, hidden) {
		form.Set("escapes", "on")
		for _, name := range escapableTerms {
			form.Set(name, strings.ReplaceAll(query.Get(name), `\`, `\\`))
		}
	}
	return form
}

// term is the text of an input: whole, with invisible characters as escapes.
func term(form url.Values, name string) string { return text(form.Get(name)) }

// literalTerms returns the query with the bytes that its terms stand for.
func literalTerms(query url.Values) (url.Values, error) {
	if !query.Has("escapes") {
		return query, nil
	}

	literal := maps.Clone(query)
	for _, name := range escapableTerms {
		var b strings.Builder
		for s := query.Get(name); s != ""; {
			if s[0] != '\\' {
				b.WriteByte(s[0])
				s = s[1:]
				continue
			}

			r, multibyte, rest, err := strconv.UnquoteChar(s, '"')
			if err != nil {
				return nil, fmt.Errorf(`%s has a backslash that begins no escape; write \\ for it, or turn off Escapes`, name)
			}
			s = rest
			if multibyte {
				b.WriteRune(r)
			} else {
				b.WriteByte(byte(r))
			}
		}
		literal.Set(name, b.String())
	}
	return literal, nil
}
