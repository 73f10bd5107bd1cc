package policy

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// ShorteningDoubt is how long the mirror must see a setting that keeps less, before a promotion relies on it.
const ShorteningDoubt = 24 * time.Hour

// Shortening is a recent change of the source by which a topic keeps less. It may be a mistake, which the source takes
// back while the mirror is away. A promotion cannot ask the source, so it returns to the safe value.
type Shortening struct {
	Setting string `json:"setting"`
	Former  string `json:"former"` // before the first change that is in doubt
	Value   string `json:"value"`  // the source's, or the copy's until it has followed the source's way back
	Safe    string `json:"safe"`   // keeps all that either of the two keeps
	Since   int64  `json:"since"`  // when Value was first seen, in Unix milliseconds
}

// Shortenings returns those that are in doubt once a copy goes from one set of settings to the source's present one.
func Shortenings(before []Shortening, copied, present Settings, now time.Time) (doubted []Shortening) {
	for _, name := range doubtedSettings {
		s := Shortening{Setting: name, Former: copied.orDefault(name), Value: present.orDefault(name)}
		s.Since = now.UnixMilli()
		i := slices.IndexFunc(before, func(b Shortening) bool { return b.Setting == name })
		if i >= 0 {
			s.Former = before[i].Former
			if before[i].Value == s.Value {
				s.Since = before[i].Since
			}
		}
		s.Safe = safer(name, s.Value, s.Former)

		// The target rejects a minimal lag above the maximal one.
		if most := present.number(lagMax); name == lagMin && (Settings{name: s.Safe}).number(name) > most {
			s.Safe = strconv.FormatInt(most, 10)
		}

		// The source has taken it back, but the mirror may stop before it has written that to the copy.
		onCopy := copied.orDefault(name)
		if i >= 0 && s.Safe == s.Value && safer(name, onCopy, s.Safe) != onCopy {
			s.Value = onCopy
		}

		if s.Safe != s.Value && now.Sub(time.UnixMilli(s.Since)) < ShorteningDoubt {
			doubted = append(doubted, s)
		}
	}
	return doubted
}

const (
	cleanupPolicy = "cleanup.policy"
	lagMin        = "min.compaction.lag.ms"
	lagMax        = "max.compaction.lag.ms"
)

var doubtedSettings = []string{
	cleanupPolicy, "delete.retention.ms", lagMin, "retention.bytes", "retention.ms", idWindow,
}

// orDefault is value, but keeps an empty list.
func (s Settings) orDefault(name string) string {
	if v, ok := s[name]; ok {
		return v
	}
	return s.value(name)
}

// safer returns a value of a setting that keeps all that either of two keeps. It is the first if that suffices.
func safer(name, a, b string) string {
	if name == cleanupPolicy {
		onlyInA := func(way string) bool { return !slices.Contains(strings.Split(b, ","), way) }
		return strings.Join(slices.DeleteFunc(strings.Split(a, ","), onlyInA), ",")
	}

	first, second := Settings{name: a}.number(name), Settings{name: b}.number(name)
	idsOff := name == idWindow && first <= 0                       // the ids are gone, and no window brings them back
	firstSuffices := first < 0 || (second >= 0 && second <= first) // a negative value is no limit
	if idsOff || firstSuffices {
		return a
	}
	return b
}
