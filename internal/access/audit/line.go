package audit

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

const (
	textBytesMax    = 1024
	detailsBytesMax = 64 << 10
)

// facts are the part of a line that is equal among the repeats of an event.
type facts struct {
	Kind Kind `json:"event"`
	Actor
	ClientID string  `json:"client_id,omitempty"`
	Action   string  `json:"action,omitempty"`
	Resource string  `json:"resource,omitempty"`
	Name     string  `json:"name,omitempty"`
	Outcome  Outcome `json:"outcome,omitempty"`
	Error    string  `json:"error,omitempty"`
	Details  encoded `json:"details,omitempty"`
}

func factsOf(e *Event) facts {
	by := e.Actor
	by.Principal = text(by.Principal)
	if e.Kind == Login {
		by.Mechanism = "" // the action has it
	}
	return facts{e.Kind, by, text(e.ClientID), text(e.Action), e.Resource, text(e.Name), e.Outcome, text(e.Error),
		encode(bounded(e.Details))}
}

// entry is a line that is not written yet.
type entry struct {
	facts
	latest          Details
	count           int64
	firstMs, lastMs int64 // wall clock; firstMs is 0 unless it counts repeats
}

// size estimates the memory that the entry holds.
func (e *entry) size() int {
	return 512 + len(e.Principal) + len(e.ClientID) + len(e.Action) + len(e.Name) + len(e.Error) + len(e.Details) +
		64*len(e.latest)
}

// line returns the entry as JSON with a line feed.
func (e *entry) line(cluster string, node int32) []byte {
	out := struct {
		Time string `json:"time"`
		facts
		Latest  encoded `json:"latest,omitempty"`
		Count   int64   `json:"count"`
		Since   string  `json:"since,omitempty"`
		Node    int32   `json:"node"`
		Cluster string  `json:"cluster"`
	}{timestamp(e.lastMs), e.facts, encode(e.latest), e.count, "", node, cluster}
	if e.firstMs != 0 {
		out.Since = timestamp(e.firstMs)
	}

	b, _ := json.Marshal(out) // strings, numbers and valid JSON
	return append(escapeInvisible(b), '\n')
}

func timestamp(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z") }

// escapeInvisible escapes the characters that JSON allows but a terminal would obey or hide.
func escapeInvisible(line []byte) []byte {
	out := make([]byte, 0, len(line)+1)
	for _, r := range string(line) {
		if unicode.IsPrint(r) {
			out = utf8.AppendRune(out, r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			out = fmt.Appendf(out, `\u%04x`, unit)
		}
	}
	return out
}

// text shortens a long string and spells bytes that are not UTF-8 as \xNN. The result is a copy, so that a name does
// not keep its whole request in memory.
func text(s string) string {
	if len(s) <= textBytesMax && utf8.ValidString(s) {
		return strings.Clone(s)
	}

	var out strings.Builder
	for s != "" && out.Len() < textBytesMax {
		r, n := utf8.DecodeRuneInString(s)
		if r == utf8.RuneError && n == 1 {
			fmt.Fprintf(&out, `\x%02x`, s[0])
		} else {
			out.WriteRune(r)
		}
		s = s[n:]
	}
	if s != "" {
		out.WriteString("...")
	}
	return out.String()
}

// bounded returns a copy in which every string has passed through text.
func bounded(d Details) Details {
	if len(d) == 0 {
		return nil
	}

	out := make(Details, len(d))
	for key, value := range d {
		switch v := value.(type) {
		case string:
			value = text(v)
		case Details:
			value = bounded(v)
		}
		out[text(key)] = value
	}
	return out
}

// encoded is JSON that can be compared.
type encoded string

func (e encoded) MarshalJSON() ([]byte, error) { return []byte(e), nil }

// omitted replaces details for which there is no room.
const omitted encoded = `{"omitted":true}`

func encode(d Details) encoded {
	if len(d) == 0 {
		return ""
	}
	b, err := json.Marshal(d)
	if err != nil || len(b) > detailsBytesMax {
		return omitted
	}
	return encoded(b)
}
