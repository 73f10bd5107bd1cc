// Package kafkaconf holds the facts about Apache Kafka's broker settings: names, types, defaults, bounds, and which of
// them can change at run time. What a setting does on this broker is not decided here.
package kafkaconf

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"sekali/internal/base/units"

	"github.com/twmb/franz-go/pkg/kmsg"
)

//go:embed settings.tsv
var table string

// Update says where a setting can be changed at run time (KIP-226).
type Update string

// The update modes, by Kafka's names.
const (
	ReadOnly    Update = "read-only"
	PerBroker   Update = "per-broker"
	ClusterWide Update = "cluster-wide"
)

// Setting is one broker setting of Kafka 4.4.
type Setting struct {
	Name       string
	Type       kmsg.ConfigType
	Default    string
	HasDefault bool
	Min, Max   string   // empty: only the type bounds it
	Values     []string // empty: any
	Update     Update
	Internal   bool // accepted, but described only when it is set
}

var types = map[string]kmsg.ConfigType{
	"boolean": kmsg.ConfigTypeBoolean, "string": kmsg.ConfigTypeString, "int": kmsg.ConfigTypeInt,
	"short": kmsg.ConfigTypeShort, "long": kmsg.ConfigTypeLong, "double": kmsg.ConfigTypeDouble,
	"list": kmsg.ConfigTypeList, "class": kmsg.ConfigTypeClass, "password": kmsg.ConfigTypePassword,
}

// All returns every setting, sorted by name. The slice must not be modified.
func All() []Setting { return all() }

var all = sync.OnceValue(func() (settings []Setting) {
	for line := range strings.Lines(table) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		f := strings.Split(strings.TrimSpace(line), "\t")
		// The columns: name, type, default, minimum, maximum, allowed values, update mode, and whether it is internal.
		s := Setting{Name: f[0], Type: types[f[1]], Min: f[3], Max: f[4], Update: Update(f[6]), Internal: f[7] == "internal"}
		if f[2] != "null" {
			s.Default, s.HasDefault = f[2], true
		}
		if f[5] != "" {
			s.Values = strings.Split(f[5], ",")
		}
		settings = append(settings, s)
	}
	return settings
})

// SplitListener splits listener.name.<listener>.<base>. Any other name is its own base.
func SplitListener(name string) (listener, base string) {
	if rest, ok := strings.CutPrefix(name, "listener.name."); ok {
		if listener, base, ok = strings.Cut(rest, "."); ok && listener != "" {
			return listener, base
		}
	}
	return "", name
}

// Lookup finds a setting by its name, with or without the prefix of a listener.
func Lookup(name string) (Setting, bool) {
	_, base := SplitListener(name)
	i, ok := slices.BinarySearchFunc(all(), base, func(s Setting, name string) int { return cmp.Compare(s.Name, name) })
	if !ok {
		return Setting{}, false
	}
	return all()[i], true
}

// Bounds returns the smallest and the largest value of a whole-number setting; ok is false for other types.
func (s Setting) Bounds() (least, most int64, ok bool) {
	switch s.Type {
	case kmsg.ConfigTypeShort:
		most = math.MaxInt16
	case kmsg.ConfigTypeInt:
		most = math.MaxInt32
	case kmsg.ConfigTypeLong:
		most = math.MaxInt64
	default:
		return 0, 0, false
	}

	least = -most - 1
	if n, err := strconv.ParseInt(s.Min, 10, 64); err == nil {
		least = n
	}
	if n, err := strconv.ParseInt(s.Max, 10, 64); err == nil {
		most = n
	}
	return least, most, true
}

// Parse checks a value against type and bounds, and returns it as Kafka reports it: trimmed, and without a unit. The
// error repeats neither name nor value.
func (s Setting) Parse(value string) (string, error) {
	value = strings.TrimSpace(value)
	if least, most, ok := s.Bounds(); ok {
		n, err := units.Of(s.Name).Parse(value)
		if err == nil && (n < least || n > most) {
			err = errors.New(strings.TrimSpace(fmt.Sprintf("not between %d and %d %s", least, most, units.Of(s.Name))))
		}
		return strconv.FormatInt(n, 10), err
	}

	words := []string{value}
	switch s.Type {
	case kmsg.ConfigTypeBoolean:
		value = strings.ToLower(value)
		if value != "true" && value != "false" {
			return "", errors.New("not true or false")
		}
	case kmsg.ConfigTypeDouble:
		return value, s.checkDouble(value)
	case kmsg.ConfigTypeList:
		words = strings.FieldsFunc(value, func(r rune) bool { return r == ',' })
		for i := range words {
			words[i] = strings.TrimSpace(words[i])
		}
		value = strings.Join(words, ",")
	}

	for _, w := range words {
		if len(s.Values) > 0 && !slices.ContainsFunc(s.Values, func(v string) bool { return strings.EqualFold(v, w) }) {
			return "", fmt.Errorf("not one of %s", strings.Join(s.Values, ", "))
		}
	}
	return value, nil
}

func (s Setting) checkDouble(value string) error {
	f, err := strconv.ParseFloat(value, 64)
	if err != nil || math.IsNaN(f) {
		return errors.New("expected a number")
	}
	if least, err := strconv.ParseFloat(s.Min, 64); err == nil && f < least {
		return fmt.Errorf("less than %s", s.Min)
	}
	if most, err := strconv.ParseFloat(s.Max, 64); err == nil && f > most {
		return fmt.Errorf("more than %s", s.Max)
	}
	return nil
}

// IsDefault reports whether a value only writes out Kafka's default.
func (s Setting) IsDefault(value string) bool {
	plain, err := s.Parse(value)
	return err == nil && plain == s.Default
}
