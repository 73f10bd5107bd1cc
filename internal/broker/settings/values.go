package settings

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"sekali/internal/base/units"
	"sekali/internal/broker/kafkaconf"
	"sekali/internal/storage/store"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// given records one call of Config.Set. It stops counting once the program assigns the field itself.
type given struct {
	text   string // what is reported: Kafka's plain form, with special values such as -1 kept
	stored string // what the setting's getter returned after the call
}

// value returns what is reported of a setting, and whether Set gave it.
func (s Setting) value(c *Config) (string, bool) {
	stored := s.get(c)
	if g, ok := c.given[s.Name]; ok && g.stored == stored {
		return g.text, true
	}
	return stored, false
}

// IsGiven reports whether Set gave a setting its present value.
func (c *Config) IsGiven(name string) bool {
	s, ok := settingNamed(name)
	if ok {
		_, ok = s.value(c)
	}
	return ok
}

// assign parses a value into the configuration, and records that it was given. A special value, such as -1 for no
// limit, is recorded as it was written.
func (s Setting) assign(c *Config, value string) error {
	special := false
	if s.special != nil {
		value = strings.TrimSpace(value)
		special = s.special(c, value)
	}
	if !special {
		if err := s.parse(c, value); err != nil {
			return err
		}
		value = s.get(c)
	}

	c.given = with(c.given, s.Name, given{text: value, stored: s.get(c)})
	return nil
}

// parse converts a unit and calls the setter.
func (s Setting) parse(c *Config, value string) error {
	unit := units.Of(s.Name)
	if unit.String() == "" {
		return s.set(c, value)
	}

	n, err := unit.Parse(value)
	if err != nil {
		return err
	}
	err = s.set(c, strconv.FormatInt(n, 10))
	if _, ok := errors.AsType[rangeError](err); ok {
		return fmt.Errorf("%w %s", err, unit)
	}
	return err
}

// rangeError is a number outside the bounds of its setting.
type rangeError struct{ least, most int64 }

func (e rangeError) Error() string { return fmt.Sprintf("not between %d and %d", e.least, e.most) }

// keepZeros runs fill, which replaces zero fields by their defaults, and restores the zeros that Set was given for
// Kafka's settings. For the broker's own settings 0 stands for the default.
func (c *Config) keepZeros(fill func()) {
	var zeros []Setting
	for name, g := range c.given {
		if s, ok := settingNamed(name); ok && kafkaconf.Known(name) && g.stored == "0" && s.get(c) == "0" {
			zeros = append(zeros, s)
		}
	}

	fill()
	for _, s := range zeros {
		_ = s.set(c, "0") // it was accepted before
	}
}

// clamped widens a whole-number setting to Kafka's bounds. A value outside least and most works like the nearer of the
// two, and is reported as that.
func clamped[T int | int32 | int64](name, doc string, least, most int64, at func(*Config) *T) Setting {
	s := integer(name, doc, least, most, at)
	kafka, _ := kafkaconf.Lookup(name)
	low, high, _ := kafka.Bounds()
	s.set = func(c *Config, v string) error {
		n, err := ParseBetween(v, max(low, 0), max(high, most))
		if err == nil {
			*at(c) = T(min(max(n, least), most))
		}
		return err
	}
	return s
}

// unlimited gives a setting Kafka's special values: any whole number up to upTo means no limit, which lift stores.
func unlimited(s Setting, upTo int64, lift func(*Config)) Setting {
	other := s.special
	s.special = func(c *Config, v string) bool {
		n, err := strconv.ParseInt(v, 10, 64)
		if err != nil || n > upTo {
			return other != nil && other(c, v)
		}
		lift(c)
		return true
	}
	return s
}

// LongestMs is where durations are cut, about 146 years, so that adding one to a clock reading cannot overflow.
const LongestMs = int64(math.MaxInt64/time.Millisecond) / 2

// duration is a setting in milliseconds with Kafka's range, from least to the largest long.
func duration(name, doc string, least int64, at func(*Config) *time.Duration) Setting {
	s := millis(name, doc, at)
	s.set = func(c *Config, v string) error {
		n, err := ParseBetween(v, least, math.MaxInt64)
		if err == nil {
			// A zero field would stand for the default.
			*at(c) = max(time.Duration(min(n, LongestMs))*time.Millisecond, time.Nanosecond)
		}
		return err
	}
	s.special = func(c *Config, v string) bool { // reported as given, although it is cut
		n, err := strconv.ParseInt(v, 10, 64)
		return err == nil && n > LongestMs && s.set(c, v) == nil
	}
	return s
}

// cleanerRate is a double in Kafka, whose largest value means no limit.
func cleanerRate() Setting {
	s := integer("log.cleaner.io.max.bytes.per.second", "Bytes a second that compaction reads and writes.",
		1, math.MaxInt64, func(c *Config) *int64 { return &c.Store.Clean.Rate })
	s.Type = kmsg.ConfigTypeDouble
	s.special = func(c *Config, v string) bool {
		f, err := strconv.ParseFloat(v, 64)
		_, intErr := strconv.ParseInt(v, 10, 64)
		if intErr == nil || err != nil || math.IsNaN(f) || f <= 0 {
			return false
		}

		c.Store.Clean.Rate = math.MaxInt64
		if f < math.MaxInt64 {
			c.Store.Clean.Rate = int64(math.Ceil(f))
		}
		return true
	}
	return s
}

// setTopicDefault sets a broker setting that gives the default of a topic setting.
func (c *Config) setTopicDefault(name, value string) error {
	value = strings.TrimSpace(value)
	unit := units.Of(name)
	if unit.String() != "" {
		n, err := unit.Parse(value)
		if err != nil {
			return err
		}
		if name == "log.retention.ms" {
			n = max(n, -1) // the broker setting takes any negative number for no limit
		}
		value = strconv.FormatInt(n, 10)
	}

	// The store checks all topic defaults together, so its error may concern another setting, which is then named.
	topic, err := store.ParseServer(with(c.Store.Topic.Set, name, value))
	if bad, ok := errors.AsType[*store.InvalidConfigError](err); ok && bad.Name == name {
		reason := strings.TrimPrefix(bad.Reason, strconv.Quote(value)+": ")
		if t, _ := topicDefault(name); strings.Contains(reason, "between") {
			bounds := units.Of(t.Server).String() // in the unit of the topic setting, whichever name was used
			reason = strings.TrimSpace(strings.TrimSuffix(reason, " "+bounds) + " " + bounds)
		}
		return errors.New(reason)
	} else if ok {
		return errors.New(bad.Name + ": " + bad.Reason)
	}
	if err == nil {
		c.Store.Topic = topic
	}
	return err
}

// topicDefault finds the topic setting whose default a broker setting gives, by any of its names.
func topicDefault(name string) (store.Setting, bool) {
	if store.IsServerSetting(name) {
		for _, t := range store.Settings() {
			if slices.Contains(t.Synonyms, name) {
				return t, true
			}
		}
	}
	return store.Setting{}, false
}

// SplitList returns the parts of a list with commas, trimmed and without empty ones.
func SplitList(v string) []string {
	var parts []string
	for p := range strings.SplitSeq(v, ",") {
		p = strings.TrimSpace(p)
		if p != "" {
			parts = append(parts, p)
		}
	}
	return parts
}

func shared(s Setting) Setting {
	s.Shared = true
	return s
}

// withDefault gives a number or a duration the value that a zero in its field stands for.
func withDefault[T int64 | int | time.Duration](s Setting, value T) Setting {
	s.byDefault = int64(value)
	return s
}
