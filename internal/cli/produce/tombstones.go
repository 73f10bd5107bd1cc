package produce

import (
	"encoding/json"
	"fmt"
	"slices"
	"unicode/utf8"

	"sekali/internal/cli/recordio"
)

// shownKeyMax is the length of the longest key that a warning repeats.
const shownKeyMax = 64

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
