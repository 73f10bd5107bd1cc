package cluster

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"sekali/internal/protect"
)

// settings are those that elections and throttles depend on, as one source gives them. Zero values are not set.
type settings struct {
	minISR  int
	unclean string // "true" or "false"
	// disputed says that minISR is a default on which the nodes disagree. The floor is then a majority at least.
	disputed bool

	throttledLeaders, throttledFollowers string // of a topic: "*", or a list of partition:node
}

func parseSettings(set map[string]string) settings {
	s := settings{unclean: strings.ToLower(strings.TrimSpace(set["unclean.leader.election.enable"]))}
	if s.unclean == "" && set[protect.FloorPrefix+"unclean.leader.election.enable"] == "false" {
		s.unclean = "false"
	}

	s.throttledLeaders = set[leaderListSetting]
	s.throttledFollowers = set[followerListSetting]
	if n, err := strconv.Atoi(strings.TrimSpace(set["min.insync.replicas"])); err == nil && n > 0 {
		s.minISR = n
	}
	return s
}

// over fills what is not set from a weaker source.
func (s settings) over(weaker settings) settings {
	if s.minISR == 0 {
		s.minISR, s.disputed = weaker.minISR, weaker.disputed
	}
	return settings{minISR: s.minISR, disputed: s.disputed, unclean: cmp.Or(s.unclean, weaker.unclean)}
}

// floor is min.insync.replicas, capped at the replica count; where that is not set, a majority of the replicas.
func (s settings) floor(replicas int) int {
	atLeastMajority := s.disputed && s.minISR <= replicas/2
	if s.minISR == 0 || atLeastMajority {
		return replicas/2 + 1
	}
	return min(s.minISR, replicas)
}

// Floor is how many of so many replicas must have a record before it is acknowledged; a minISR of 0 is not set.
func Floor(minISR, replicas int) int { return settings{minISR: minISR}.floor(replicas) }

// SplitISR divides the stored ISR into the members that are live, which is what Kafka calls the ISR, and the fenced
// ones that the floor keeps in it, which Kafka calls eligible leader replicas (KIP-966). live must not be changed.
func (v *View) SplitISR(p *Partition) (live, fenced []int32) {
	for _, id := range p.ISR {
		if !v.Live(id) {
			fenced = append(fenced, id)
		}
	}
	if fenced == nil {
		return p.ISR, nil
	}
	return without(p.ISR, fenced), fenced
}

// bySetting binds an unclean election to the keys that allow it, so that a controller which has not yet seen the
// setting taken back cannot make one. Any other change, or nil, is returned as it is.
func (v *View) bySetting(t *Topic, c *change) *change {
	if c != nil && c.events&electedUnclean != 0 {
		c.conds = append(c.conds, v.unchanged(configPrefix+t.Name), v.unchanged(serverConfigKey))
	}
	return c
}

// policy is what decisions take from a node's own configuration.
type policy struct {
	nodes    int // until a Roster is stored, the ids are 1 to nodes
	defaults settings
}

// members returns the ids of the nodes that may hold replicas, ascending.
func (y policy) members(v *View) []int32 { return v.roster(y.nodes).IDs() }

// hosts returns the members that take new replicas.
func (y policy) hosts(v *View) []int32 { return slices.DeleteFunc(y.members(v), v.Vacating) }

// settingsOf resolves a topic's own settings. Those stored for a single node do not count: a partition has one floor.
// A default that risks records counts only if every node has it, since any node may be the one that decides.
func (y policy) settingsOf(v *View, own settings) settings {
	defaults := y.defaults
	for _, other := range v.stated {
		if other.unclean != "true" {
			defaults.unclean = "false"
		}
		defaults.disputed = defaults.disputed || other.minISR != defaults.minISR
	}
	return own.over(v.settings).over(defaults)
}
