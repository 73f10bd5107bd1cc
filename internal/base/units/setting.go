package units

import (
	"errors"
	"strconv"
	"strings"
	"time"
)

// Unit is what the plain number of a setting counts. The zero value is a number without a unit.
type Unit struct {
	bytes bool
	time  time.Duration
}

// Of returns the unit of a numeric setting, which Kafka's names state in their last words.
func Of(setting string) Unit {
	ends := func(suffixes ...string) bool {
		for _, s := range suffixes {
			if strings.HasSuffix(setting, s) {
				return true
			}
		}
		return false
	}

	switch {
	case ends(".ms"):
		return Unit{time: time.Millisecond}
	case ends(".seconds", ".secs"):
		return Unit{time: time.Second}
	case ends(".minutes"):
		return Unit{time: time.Minute}
	case ends(".hours"):
		return Unit{time: time.Hour}
	case ends(".bytes", ".bytes.per.second", ".buffer.size", ".receive.size", ".bytes.between.snapshots"):
		return Unit{bytes: true}
	}
	return Unit{}
}

// String returns "bytes", "milliseconds" and so on, or "" for a number without a unit.
func (u Unit) String() string {
	switch {
	case u.bytes:
		return "bytes"
	case u.time != 0:
		return plural(u.time)
	}
	return ""
}

// Parse reads a whole number of u, or a value with a unit of the same kind, and returns the number of u.
func (u Unit) Parse(s string) (int64, error) {
	switch {
	case u.bytes:
		return Bytes(s)
	case u.time != 0:
		return Count(s, u.time)
	}

	n, err := strconv.ParseInt(strings.TrimSpace(s), 10, 64)
	switch {
	case errors.Is(err, strconv.ErrRange):
		return 0, errTooLarge
	case err != nil:
		return 0, errors.New("expected a whole number")
	}
	return n, nil
}

// Plain returns the value of a size or duration setting as Kafka's plain number: 604800000 for retention.ms=7d.
// The value of any other setting, and a value that does not parse, is returned unchanged.
func Plain(setting, value string) string {
	u := Of(setting)
	if n, err := u.Parse(value); err == nil && u != (Unit{}) {
		return strconv.FormatInt(n, 10)
	}
	return value
}
