package produce

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"sekali/internal/cli/recordio"
)

// shownKeyMax is the length of the longest key that a warning repeats.
const shownKeyMax = 64

// checkValue rejects a JSON line without a value if the topic is compacted, or if the user may not find that out.
// Stored as null, a value that was merely forgotten would delete its key.
func (p *producer) checkValue(r *recordio.Record) error {
	knownToKeepAll := p.limits.keyless // a compacted topic accepts no record without a key
	if !r.Valueless || r.Key == nil || knownToKeepAll {
		return nil
	}

	return &recordio.LineError{Line: r.Line, Err: errors.New(`it has no "value", which would delete its key from a ` +
		`compacted topic; give it a value, or "value": null to delete the key`)}
}

// warnOfEmpty names the first plain line of a run that looks like a tombstone of a compacted topic. Text has no null,
// so the line stores an empty value.
func (p *producer) warnOfEmpty(round []recordio.Record) {
	if !p.limits.compacts || p.Input.JSON || p.warnedOfEmpty {
		return
	}

	i := slices.IndexFunc(round, func(r recordio.Record) bool { return r.Key != nil && len(r.Value) == 0 })
	if i < 0 {
		return
	}

	key := "KEY"
	if k := round[i].Key; len(k) <= shownKeyMax && utf8.Valid(k) {
		key = string(k)
	}
	quoted, _ := json.Marshal(key) // never fails for a string

	p.warnedOfEmpty = true
	p.Notice(fmt.Sprintf(`warning: line %d stores an empty value, which does not delete its key; to delete it, `+
		`use --json with the line {"key":%s,"value":null}`, round[i].Line, quoted))
}
