package kafkaconf

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/feature"
	"sekali/internal/share/grouphold"
)

// GroupSetting is one setting that a group can have in Kafka 4.4, or one of sekali's own.
type GroupSetting struct {
	Setting
	Broker string // the broker setting that is its default; empty: Default is
}

// Broker returns the value in force of a broker setting, or "" for Kafka's default.
type Broker func(name string) string

// GroupSettings returns every group setting, sorted by name. The slice must not be modified.
func GroupSettings() []GroupSetting { return groupSettings }

var groupSettings = func() []GroupSetting {
	own := func(name string, kind kmsg.ConfigType, def string, values ...string) GroupSetting {
		return GroupSetting{Setting: Setting{Name: name, Type: kind, Default: def, HasDefault: true, Values: values}}
	}
	all := []GroupSetting{
		own(feature.DeadCopySetting, kmsg.ConfigTypeBoolean, "false"),
		own(feature.DeadTopicSetting, kmsg.ConfigTypeString, ""),
		own(feature.StartSetting, kmsg.ConfigTypeString, "earliest"),
		own(feature.IsolationSetting, kmsg.ConfigTypeString, "read_committed", "read_committed", "read_uncommitted"),
		own(feature.RenewSetting, kmsg.ConfigTypeBoolean, "true"),
		{Setting{Name: "streams.assignor.name", Type: kmsg.ConfigTypeString}, "group.streams.assignors"},
	}

	// The settings that Kafka lacks are internal, so that they are described only when they are set.
	kinds := map[feature.Type]kmsg.ConfigType{
		feature.Switch: kmsg.ConfigTypeBoolean, feature.Millis: kmsg.ConfigTypeLong, feature.Text: kmsg.ConfigTypeString,
	}
	for _, row := range feature.GroupSettings {
		if row.Type == feature.AsKafka {
			continue
		}

		s := own(row.Name, kinds[row.Type], row.Default)
		s.Internal = true
		s.Min, s.Max = "0", "315360000000" // 10 years
		all = append(all, s)
	}

	// The others take their type and default from the broker setting of the same name with the prefix "group.".
	for _, name := range strings.Fields(`consumer.assignment.interval.ms consumer.assignor.offload.enable
		consumer.heartbeat.interval.ms consumer.session.timeout.ms share.assignment.interval.ms
		share.assignor.offload.enable share.delivery.count.limit share.heartbeat.interval.ms
		share.partition.max.record.locks share.record.lock.duration.ms share.session.timeout.ms
		streams.acceptable.recovery.lag streams.assignment.interval.ms streams.assignor.offload.enable
		streams.heartbeat.interval.ms streams.initial.rebalance.delay.ms streams.num.standby.replicas
		streams.num.warmup.replicas streams.rack.aware.assignment.tags streams.session.timeout.ms
		streams.task.offset.interval.ms`) {
		s, _ := Lookup("group." + name)
		s.Name, s.Max = name, ""
		all = append(all, GroupSetting{s, "group." + name})
	}

	slices.SortFunc(all, func(a, b GroupSetting) int { return strings.Compare(a.Name, b.Name) })
	return all
}()

// LookupGroup finds a group setting by its name.
func LookupGroup(name string) (GroupSetting, bool) {
	i := slices.IndexFunc(groupSettings, func(s GroupSetting) bool { return s.Name == name })
	if i < 0 {
		return GroupSetting{}, false
	}
	return groupSettings[i], true
}

func (b Broker) value(name string) string {
	if v := b(name); v != "" {
		return v
	}
	s, _ := Lookup(name)
	return s.Default
}

// Inherited returns the value for a group that does not set it.
func (s GroupSetting) Inherited(b Broker) string {
	if s.Broker == "" {
		return s.Default
	}
	if s.Type == kmsg.ConfigTypeString { // one of the broker's list, by default the first
		first, _, _ := strings.Cut(b.value(s.Broker), ",")
		return first
	}
	return b.value(s.Broker)
}

// limit returns the name and the value of the broker setting that bounds a whole-number setting; which is "min" or
// "max". If the broker has no such setting, it returns no name and the value of otherwise.
func (s GroupSetting) limit(b Broker, which string, otherwise int64) (name string, value int64) {
	kind, rest, _ := strings.Cut(s.Name, ".")
	name = "group." + kind + "." + which + "." + strings.TrimPrefix(rest, "num.")
	if value, err := strconv.ParseInt(b.value(name), 10, 64); err == nil {
		return name, value
	}
	return "", otherwise
}

// GroupValue returns the value in force of a whole-number setting: the group's own within the broker's limits, which
// may have changed since it was stored, or else the broker's.
func GroupValue(name string, set map[string]string, b Broker) (value int64, own bool) {
	s, _ := LookupGroup(name)
	value, err := strconv.ParseInt(strings.TrimSpace(set[name]), 10, 32)
	if err != nil {
		value, _ = strconv.ParseInt(s.Inherited(b), 10, 32) // the broker has checked it
		return value, false
	}

	_, least := s.limit(b, "min", 0)
	_, most := s.limit(b, "max", math.MaxInt32)
	return max(min(value, most), least), true
}

// CheckGroup validates all settings of one group as Kafka does, and replaces each value by its plain form. The error
// names the setting.
func CheckGroup(set map[string]string, b Broker) error {
	for _, name := range slices.Sorted(maps.Keys(set)) {
		s, known := LookupGroup(name)
		if !known {
			return fmt.Errorf("%.100q is not a group setting", name)
		}
		value, err := s.check(set[name], b)
		if err != nil {
			return fmt.Errorf("%s=%.100q: %w", name, set[name], err)
		}
		set[name] = value
	}

	for _, kind := range []string{"consumer", "share", "streams"} {
		session, ownSession := GroupValue(kind+".session.timeout.ms", set, b)
		beat, ownBeat := GroupValue(kind+".heartbeat.interval.ms", set, b)
		if (ownSession || ownBeat) && session <= beat {
			return fmt.Errorf("%[1]s.session.timeout.ms (%d) must be greater than %[1]s.heartbeat.interval.ms (%[3]d)",
				kind, session, beat)
		}
	}
	return nil
}

// resetRule matches a share group's start: an end of the log, or a duration of ISO 8601 before now.
var resetRule = regexp.MustCompile(`^(earliest|latest|by_duration:(?i:P(\d+D)?(T(\d+H)?(\d+M)?(\d+(\.\d+)?S)?)?))$`)

// formerIDsRule matches a list of pairs of topic ids.
var formerIDsRule = regexp.MustCompile(`^([0-9a-f]{32}:[0-9a-f]{32}(, *|$))*$`)

// check validates one value against its type and the broker's limits, and returns its plain form.
func (s GroupSetting) check(value string, b Broker) (string, error) {
	if len(value) > math.MaxInt16 {
		return "", fmt.Errorf("longer than %d bytes", math.MaxInt16)
	}
	value, err := s.Parse(value)
	if err != nil {
		lower, least := s.limit(b, "min", 0)
		if upper, most := s.limit(b, "max", 0); lower != "" && upper != "" { // they are narrower than those of the type
			err = fmt.Errorf("not between %d and %d, the broker's %s and %s", least, most, lower, upper)
		}
		return "", err
	}

	n, _ := strconv.ParseInt(value, 10, 64) // only whole-number settings have limits
	if name, least := s.limit(b, "min", n); n < least {
		return "", fmt.Errorf("less than the broker's %s (%d)", name, least)
	}
	if name, most := s.limit(b, "max", n); n > most {
		return "", fmt.Errorf("more than the broker's %s (%d)", name, most)
	}

	words := strings.Split(value, ",")
	switch {
	case len(s.Values) > 0 && !slices.Contains(s.Values, value):
		err = fmt.Errorf("not one of %s", strings.Join(s.Values, ", "))
	case s.Type == kmsg.ConfigTypeList && len(slices.Compact(slices.Sorted(slices.Values(words)))) < len(words):
		err = errors.New("has an entry twice")
	case s.Name == "streams.assignor.name" && !slices.Contains(strings.Split(b.value(s.Broker), ","), value):
		err = fmt.Errorf("not one of %s", b.value(s.Broker))
	case s.Name == feature.DeadTopicSetting && strings.HasPrefix(value, "__"):
		err = errors.New("must not begin with two underscores")
	case s.Name == feature.FormerIDsSetting && !formerIDsRule.MatchString(value):
		err = errors.New("not a list of ID:FORMER_ID, each of 32 hexadecimal digits in lower case")
	case s.Name == feature.HeldTopicsSetting:
		err = grouphold.CheckTopics(value)
	case s.Name == feature.StartSetting && (!resetRule.MatchString(value) || strings.ContainsAny(
		value[len(value)-1:], "PT")): // the pattern also matches a duration that ends in P or T, without a number
		err = errors.New("not earliest, latest or by_duration:PnDTnHnMn.nS")
	}
	return value, err
}
