// Package units reads sizes and durations as people write them: 512MiB, 1GB, 7d, 1h30m, PT1H.
//
// Errors say what is expected and repeat neither the value nor the name of a setting, so a caller names each once.
package units

import (
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
)

// maxLength bounds the text that is parsed with arbitrary precision.
const maxLength = 64

const decimal = `(\d+(?:\.\d+)?)`

var (
	wholeNumber = regexp.MustCompile(`^[+-]?\d+$`)
	// K, M and G alone are left out: the JVM reads them as powers of 1024, Kubernetes as powers of 1000.
	size = regexp.MustCompile(`(?i)^` + decimal + ` *(b|[kmgtpe](?:b|ib|i))$`)
	term = regexp.MustCompile(`^` + decimal + ` *([a-zA-Zµ]+) *`)
	iso  = regexp.MustCompile(`(?i)^P(?:` + decimal + `W)?(?:` + decimal + `D)?` +
		`(?:T(?:` + decimal + `H)?(?:` + decimal + `M)?(?:` + decimal + `S)?)?$`)

	errTooLarge = errors.New("the value is too large")
	errSize     = errors.New("expected a number of bytes, or a size such as 512MiB or 1GB")
	errDuration = errors.New("expected a duration such as 30s, 12h, 7d or PT1H")
)

// Day is 24 hours.
const Day = 24 * time.Hour

var lengths = map[string]time.Duration{
	"ns": time.Nanosecond, "us": time.Microsecond, "µs": time.Microsecond, "ms": time.Millisecond,
	"s": time.Second, "sec": time.Second, "second": time.Second, "seconds": time.Second,
	"m": time.Minute, "min": time.Minute, "minute": time.Minute, "minutes": time.Minute,
	"h": time.Hour, "hour": time.Hour, "hours": time.Hour,
	"d": Day, "day": Day, "days": Day,
	"w": 7 * Day, "week": 7 * Day, "weeks": 7 * Day,
}

// Bytes reads a whole number of bytes, which may be negative, or a size with a unit. KB, MB and GB are powers of 1000;
// KiB, MiB and GiB are powers of 1024. A fraction of a byte is dropped.
func Bytes(s string) (int64, error) {
	s = strings.TrimSpace(s)
	switch {
	case len(s) > maxLength:
		return 0, errSize
	case wholeNumber.MatchString(s):
		return whole(s)
	case !size.MatchString(s):
		return 0, errSize
	}

	n, err := humanize.ParseBigBytes(s)
	if err != nil {
		return 0, errSize
	}
	return fit(n)
}

// Duration reads 0, or a duration that is not negative: Go's form with days and weeks added (1d12h), or ISO 8601
// without months and years (P1DT12H).
func Duration(s string) (time.Duration, error) {
	s = strings.TrimSpace(s)
	if s == "0" {
		return 0, nil
	}

	ns, ok := nanoseconds(s)
	if !ok {
		return 0, errDuration
	}
	n, err := fit(new(big.Int).Quo(ns.Num(), ns.Denom()))
	return time.Duration(n), err
}

// Count reads a whole number of unit, which may be negative, or a duration that is a whole multiple of unit.
func Count(s string, unit time.Duration) (int64, error) {
	s = strings.TrimSpace(s)
	if len(s) <= maxLength && wholeNumber.MatchString(s) {
		return whole(s)
	}

	ns, ok := nanoseconds(s)
	if !ok {
		return 0, fmt.Errorf("expected a number of %s, or a duration such as 30s, 12h or 7d", plural(unit))
	}

	ns.Quo(ns, big.NewRat(int64(unit), 1))
	if !ns.IsInt() {
		return 0, fmt.Errorf("expected a whole number of %s", plural(unit))
	}
	return fit(ns.Num())
}

func nanoseconds(s string) (*big.Rat, bool) {
	if s == "" || len(s) > maxLength {
		return nil, false
	}

	sum := new(big.Rat)
	add := func(number string, unit time.Duration) {
		if n, ok := new(big.Rat).SetString(number); ok {
			sum.Add(sum, n.Mul(n, big.NewRat(int64(unit), 1)))
		}
	}

	if m := iso.FindStringSubmatch(s); m != nil {
		for i, unit := range []time.Duration{7 * Day, Day, time.Hour, time.Minute, time.Second} {
			add(m[i+1], unit)
		}
		return sum, strings.Join(m[1:], "") != ""
	}

	for s != "" {
		m := term.FindStringSubmatch(s)
		if m == nil || m[2] == "M" { // a capital M may mean months
			return nil, false
		}
		unit, ok := lengths[strings.ToLower(m[2])]
		if !ok {
			return nil, false
		}
		add(m[1], unit)
		s = s[len(m[0]):]
	}
	return sum, true
}

func whole(s string) (int64, error) {
	n, _ := new(big.Int).SetString(s, 10)
	return fit(n)
}

func fit(n *big.Int) (int64, error) {
	if !n.IsInt64() {
		return 0, errTooLarge
	}
	return n.Int64(), nil
}

func plural(unit time.Duration) string {
	switch unit {
	case time.Millisecond:
		return "milliseconds"
	case time.Second:
		return "seconds"
	case time.Minute:
		return "minutes"
	case time.Hour:
		return "hours"
	}
	return "steps of " + unit.String()
}
