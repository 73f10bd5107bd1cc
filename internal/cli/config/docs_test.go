package config

import (
	"flag"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sekali/internal/base/units"
	"sekali/internal/broker/kafkaconf"
	"sekali/internal/broker/settings"
	"sekali/internal/storage/store"
)

var update = flag.Bool("update", false, "rewrite the tables of docs/configuration.md")

func TestConfigurationPageIsCurrent(t *testing.T) {
	const path = "../../../docs/configuration.md"
	old, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	page := string(old)
	for name, table := range map[string]string{"broker": brokerTable(), "topic": topicTable()} {
		begin, end := "<!-- "+name+" settings: written by go test ./internal/cli/config -update -->\n", "<!-- end -->"
		before, rest, _ := strings.Cut(page, begin)
		_, after, ok := strings.Cut(rest, end)
		if !ok {
			t.Fatalf("%s has no place for the %s settings", path, name)
		}
		page = before + begin + "\n" + table + "\n" + end + after
	}
	if *update {
		if err := os.WriteFile(path, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if page != string(old) {
		t.Error("docs/configuration.md is out of date; run: go test ./internal/cli/config -update")
	}
}

func brokerTable() string {
	var b strings.Builder
	b.WriteString("| setting | default | live | meaning |\n|---|---|---|---|\n")
	defaults := settings.Defaults()
	var bounds strings.Builder
	bounds.WriteString("\nA group may set its own values within these bounds, which are not live. " +
		"Write `min` or `max` for `*`.\n\n| settings | `min` | `max` |\n|---|---|---|\n")
	for _, s := range settings.All() {
		if strings.HasSuffix(s.Doc, "that a group may set for itself.") && !s.Dynamic {
			if kind, rest, ok := strings.Cut(s.Name, ".min."); ok {
				upper := kind + ".max." + rest
				fmt.Fprintf(&bounds, "| `%s.*.%s` | %s | %s |\n", kind, rest,
					shownDefault(s.Name, defaults.Get(s.Name)), shownDefault(upper, defaults.Get(upper)))
			}
			continue
		}
		value, live := defaults.Get(s.Name), ""
		if s.Name == "node.id" {
			value = "" // a zero field means not set
		}
		if s.Dynamic {
			live = "yes"
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", s.Name, shownDefault(s.Name, value), live, s.Doc)
	}
	for _, s := range ClusterSettings() {
		live := ""
		if kafka, _ := kafkaconf.Lookup(s.Name); kafka.Update != kafkaconf.ReadOnly {
			live = "yes"
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", s.Name, shownDefault(s.Name, s.Default), live, s.Doc)
	}
	lines := slices.Collect(strings.Lines(b.String()))
	name := func(row string) string { return strings.Split(row, "`")[1] }
	slices.SortFunc(lines[2:], func(a, b string) int { return strings.Compare(name(a), name(b)) })
	return strings.Join(lines, "") + bounds.String()
}

func topicTable() string {
	var b strings.Builder
	var idle []string
	b.WriteString("| topic setting | broker setting | default | meaning |\n|---|---|---|---|\n")
	for _, s := range store.Settings() {
		if s.Name == minISRSetting {
			s.Default = "a majority: 2 of 3"
		}
		if s.Name == store.IDSettingPrefix+"max.ids" {
			s.Default = "no limit"
		}
		switch {
		case s.Hidden:
		case !s.Acts(true):
			idle = append(idle, "`"+s.Name+"`")
		case s.Server == "":
			fmt.Fprintf(&b, "| `%s` | | %s | %s |\n", s.Name, shownDefault(s.Name, s.Default), s.Doc)
		default:
			fmt.Fprintf(&b, "| `%s` | `%s` | %s | %s |\n", s.Name, s.Server, shownDefault(s.Name, s.Default), s.Doc)
		}
	}
	return b.String() + "\nAccepted and reported, without effect: " + strings.Join(idle, ", ") + ".\n"
}

// shownDefault writes a default in the largest unit that keeps it exact.
func shownDefault(name, value string) string {
	n, err := strconv.ParseInt(value, 10, 64)
	switch {
	case strings.HasPrefix(value, "org.apache."):
		return "Kafka's"
	case n == math.MaxInt32 || n == math.MaxInt64:
		return "no limit"
	case err != nil || n <= 0:
		return value
	}
	for _, suffix := range []string{"GiB", "MiB", "KiB", "d", "h", "m", "s"} {
		if one, err := units.Of(name).Parse("1" + suffix); err == nil && n%one == 0 {
			return strconv.FormatInt(n/one, 10) + suffix
		}
	}
	return value
}
