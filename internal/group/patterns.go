package group

import (
	"maps"
	"slices"
	"strings"
	"time"

	"sekali/internal/base/match"
	"sekali/internal/clock"
)

// The records of a consumer group have a regular expression only while a member uses it. But a matching topic that is
// created while the group is stopped has only records that are newer than the subscription. So the group keeps each
// expression among its baselines, as that of a topic that never exists.

// patternMark precedes an expression in the name of its baseline. No topic's name has it.
const patternMark = "/"

// notePatterns keeps the expressions of the members.
func (g *group) notePatterns(st *consumerState) {
	var names []string
	for _, regex := range slices.Sorted(maps.Keys(st.tally.regexes)) {
		names = append(names, patternMark+regex)
	}
	g.addBaselines(names)
}

// matchPatterns gives each consumer group a baseline in those topics that match one of its expressions and are newer
// than it. ages says how long ago the topics were created.
func (s *shard) matchPatterns(ages map[string]time.Duration) {
	if len(ages) == 0 {
		return
	}

	for _, id := range sortedStrings(s.groups) {
		if g := s.groups[id]; g.consumer != nil {
			g.storeBaselines(g.matches(ages))
		}
	}
}

func (g *group) matches(ages map[string]time.Duration) map[string]*Baseline {
	found := map[string]*Baseline{}
	for name, pattern := range g.baselines.byTopic {
		regex, isPattern := strings.CutPrefix(name, patternMark)
		if !isPattern {
			continue
		}

		re, err := match.Whole(regex)
		if err != nil || g.s.room(true) <= 0 {
			continue
		}

		patternAgeMs := clock.Age(g.s.m.clk, pattern.TimeMs)
		for topic, age := range ages {
			if g.baselines.byTopic[topic] == nil && age.Milliseconds() <= patternAgeMs && re.MatchString(topic) {
				found[topic] = &Baseline{TimeMs: g.s.wall()}
			}
		}
	}
	return found
}
