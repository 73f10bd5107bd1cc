package units

import (
	"errors"
	"strings"
	"time"
)

// Time reads a time as RFC 3339 has it, or a leading part of one. Without a zone it is UTC, as in Kafka's tools.
func Time(s string) (time.Time, error) {
	s = strings.ToUpper(strings.Replace(s, " ", "T", 1))
	for _, layout := range []string{
		time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05Z07", "2006-01-02T15:04:05",
		"2006-01-02T15:04Z07:00", "2006-01-02T15:04", "2006-01-02",
	} {
		if t, err := time.Parse(layout, s); err == nil {
			return t, nil
		}
	}
	return time.Time{}, errors.New("not a time such as 2026-01-31T12:00:00Z")
}
