package main

import (
	"errors"
	"fmt"
	"io"
	"time"

	"sekali/internal/cli/consume"
	"sekali/internal/cli/recordio"
	"sekali/internal/front/search"

	"golang.org/x/term"
)

// hitLayout is how a hit is printed unless a flag chooses the output.
const hitLayout = `%t-%p@%o\t%d\t%x\t%k\t%v\n`

// searchGCPercent spaces out garbage collections. A search keeps so little that one would follow every few Fetches.
const searchGCPercent = 400

// searchFlags turn consume into a search, which ends at the present end of the topics. The terms are lists so
// that a repeated flag can be rejected: a term that is dropped would make its records look absent.
type searchFlags struct {
	Key    []string `name:"key" sep:"none" placeholder:"KEY" help:"Find the records with this key."`
	ID     []string `name:"id" sep:"none" placeholder:"ID" help:"Find the records with this message id."`
	Header []string `name:"header" sep:"none" placeholder:"NAME[=VALUE]" help:"Find by a header; may be repeated."`
	Text   []string `name:"text" sep:"none" placeholder:"TEXT" help:"Find this text in keys, values and header values."`
	Grep   []string `name:"grep" sep:"none" placeholder:"REGEXP" help:"Like --text, with a pattern; (?i) ignores case."`
	Until  *string  `name:"until" placeholder:"END" help:"${search_until}"`
	Cursor *string  `name:"continue" placeholder:"CURSOR" help:"${search_continue}"`
	Follow bool     `name:"follow" help:"Keep searching the records that arrive."`
}

func (f *searchFlags) hasTerms() bool {
	return f.Key != nil || f.ID != nil || f.Text != nil || f.Grep != nil || len(f.Header) > 0
}

// parseOutput sets c.output from the flags.
func (c *consumeCmd) parseOutput() (err error) {
	c.output = recordio.Output{JSON: c.JSON, Keys: c.Keys, Headers: c.Headers}
	switch chosen := c.JSON || c.Keys || c.Headers; {
	case c.Format != nil && chosen:
		return errors.New("--format cannot be used with --json, --keys or --headers")
	case c.Format != nil && *c.Format == "json":
		c.output.JSON = true
	case c.Format != nil:
		c.output.Layout, err = recordio.ParseLayout(*c.Format)
		if err != nil {
			return fmt.Errorf("--format %s: %w", cell(*c.Format), err)
		}
	case c.hasTerms() && !chosen:
		c.output.Escape = true // so that no value can pass for another hit
		c.output.Layout, err = recordio.ParseLayout(hitLayout)
	}
	return err
}

// parseSearch sets c.query if the flags ask for a search.
func (c *consumeCmd) parseSearch(now time.Time) (err error) {
	switch {
	case c.Follow && (c.AtEnd || c.Until != nil):
		return errors.New("--follow cannot be used with --exit-at-end or --until")
	case !c.hasTerms() && c.Until == nil && c.Cursor == nil && !c.output.Layout.HasState():
		return nil
	case c.Group != nil:
		return errors.New("--group cannot be used with a search: the group would commit records that were not written out")
	}

	// Collect the flags that take one value, and reject those that are repeated or empty.
	given := map[string]string{}
	flags := map[string]*string{"until": c.Until, "continue": c.Cursor}
	for name, values := range map[string][]string{"key": c.Key, "id": c.ID, "text": c.Text, "grep": c.Grep} {
		if len(values) > 1 {
			return fmt.Errorf("--%s is given more than once; to find any of several texts, use --grep 'A|B'", name)
		} else if len(values) == 1 {
			flags[name] = &values[0]
		}
	}
	for name, value := range flags {
		if value != nil && *value == "" {
			return fmt.Errorf("--%s is empty", name)
		} else if value != nil {
			given[name] = *value
		}
	}

	from, err := consume.ParsePosition(c.From, now)
	if err != nil {
		return fmt.Errorf("--from %s: %w", cell(c.From), err)
	}
	q := &search.Query{From: from.Bound(), Cursor: given["continue"]}
	tails := q.From.Kind == search.AtEnd && !c.AtEnd && c.Until == nil
	q.Follow = c.Follow || tails
	q.Until, err = search.ParseBound(given["until"], now)
	if err != nil {
		return fmt.Errorf("--until %w", err)
	}

	terms := search.Terms{Key: given["key"], ID: given["id"], Headers: c.Header, Text: given["text"], Grep: given["grep"]}
	q.Filter, err = terms.Compile()
	if err == nil {
		err = q.CheckRange()
	}
	if err != nil {
		return fmt.Errorf("--%w", err)
	}
	c.query = q
	return nil
}

func writesToTerminal(w io.Writer) bool {
	f, ok := fileOf(w)
	return ok && term.IsTerminal(int(f.Fd()))
}

// progressLine returns a function that rewrites the last line of a terminal, or nil if w is none.
func progressLine(w io.Writer) func(string) {
	if !writesToTerminal(w) {
		return nil
	}
	shown := ""
	return func(text string) {
		if text != shown {
			fmt.Fprint(w, "\r\x1b[K", text)
		}
		shown = text
	}
}
