package consume

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"sekali/internal/base/units"
)

type positionKind int

const (
	atStart positionKind = iota
	atEnd
	atOffset
	atLast
	atTime
)

// Position is where reading begins in each partition. The zero value is the start.
type Position struct {
	kind positionKind
	n    int64 // an offset, a number of records, or milliseconds since 1970
}

// ParsePosition reads start, end (or their names in other tools), an offset, -N for the last N records, @MS, a date or
// time, or a duration before now such as -1h.
func ParsePosition(s string, now time.Time) (Position, error) {
	switch strings.ToLower(s) {
	case "start", "earliest", "beginning", "oldest":
		return Position{}, nil
	case "end", "latest", "newest":
		return Position{kind: atEnd}, nil
	}

	if n, err := strconv.ParseInt(s, 10, 64); err == nil && s[0] != '-' {
		return Position{atOffset, n}, nil
	}

	rest, marked := strings.CutPrefix(s, "@")
	if ms, err := strconv.ParseInt(rest, 10, 64); err == nil && marked {
		return Position{atTime, ms}, nil
	}
	if t, err := ParseTime(rest); err == nil {
		return Position{atTime, t.UnixMilli()}, nil
	}
	if back, ok := strings.CutPrefix(rest, "-"); ok {
		if n, err := strconv.ParseUint(back, 10, 63); err == nil {
			return Position{atLast, int64(n)}, nil
		}
		if d, err := units.Duration(back); err == nil {
			return Position{atTime, now.Add(-d).UnixMilli()}, nil
		}
	}

	return Position{}, errors.New("not start, end, an offset, -N (the last N), @MS, " +
		"a time such as 2026-01-31 or 2026-01-31T12:00:00Z, or a time ago such as -1h")
}

// Warning returns a line for a time that looks like seconds since 1970, and otherwise "". Ten digits are the years 2001
// to 2286 as seconds, but early 1970 as milliseconds.
func (p Position) Warning() string {
	if p.kind != atTime || p.n < 1e9 || p.n >= 1e10 {
		return ""
	}
	return fmt.Sprintf("warning: --from counts milliseconds, so @%d is %s; for %s write @%[1]d000", p.n,
		time.UnixMilli(p.n).UTC().Format(time.DateOnly), time.Unix(p.n, 0).UTC().Format(time.RFC3339))
}

// ParseTime reads a date or a time, in UTC unless it has a zone.
func ParseTime(s string) (time.Time, error) { return units.Time(s) }
