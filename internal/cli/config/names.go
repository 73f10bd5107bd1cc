package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"sekali/internal/broker/kafkaconf"
	"sekali/internal/broker/settings"
)

// unknownShown bounds the names in one error: a file of another program has no known name at all.
const unknownShown = 20

// unknownNames returns one error for all names that neither this broker nor any release of Kafka has, so that one
// attempt shows every typo.
func unknownNames(layers []Layer) error {
	var lines []string
	count := 0
	for _, l := range layers {
		for _, name := range slices.Sorted(maps.Keys(l.Values)) {
			if isSetting(name) || kafkaconf.Known(name) || unsafeToIgnore(name, l.Values[name]) != "" {
				continue
			}
			count++
			if count <= unknownShown {
				hint := cmp.Or(topicHint(name), nearest(name))
				if isSetting("sekali." + name) {
					hint = ", did you mean sekali." + name + "?"
				}
				lines = append(lines, fmt.Sprintf("%s: unknown setting %s%s", l.Source, settings.ShownName(name), hint))
			}
		}
	}

	if count > unknownShown {
		lines = append(lines, fmt.Sprintf("and %d more unknown settings", count-unknownShown))
	}
	if count == 0 {
		return nil
	}
	return errors.New(strings.Join(lines, "\n"))
}

// nearestOf returns the name that differs least from a mistyped one, and by at most that many edits, or "".
func nearestOf(names []string, typed string, edits int) (best string) {
	for _, name := range names {
		if near(typed, name, edits) && !changesUnit(typed, name) {
			best, edits = name, distance(typed, name)-1
		}
	}
	return best
}

// unitStems have, for each unit that ends a name, how a mistyped form of it must begin.
var unitStems = map[string]string{".ms": ".ms", ".seconds": ".sec", ".minutes": ".min", ".hours": ".h", ".bytes": ".b"}

// changesUnit reports whether the name has a unit that the typed one lacks. Whoever corrected retention.hrs=168 to
// retention.ms would lose all records.
func changesUnit(typed, name string) bool {
	return !strings.HasPrefix(path.Ext(typed), unitStems[path.Ext(name)])
}
