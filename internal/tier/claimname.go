package tier

import (
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
	"time"

	"sekali/internal/tier/tierformat"
)

// Knocks and protests lie among the claims, which every owner keeps listing.
const (
	knocksPrefix   = tierformat.ClaimsPrefix + "twin-"
	protestsPrefix = tierformat.ClaimsPrefix + "protest-"
)

// unstatedDelay stands for the delete delay of 0.3.0, whose claims name none. It is that release's default.
const unstatedDelay = 24 * time.Hour

// mark is what the name of an object below tierformat.ClaimsPrefix says.
type mark struct {
	twin       bool // it is no claim, but a knock or a protest
	protest    bool
	generation int64 // 0 for a name that sekali does not give
	lineage    string
	delay      time.Duration // the delete delay of its writer
}

func (m mark) knocks() bool { return m.twin && !m.protest }

func (m mark) name(prefix string, random uint64) string {
	return fmt.Sprintf("%s%010d-%016x-%s-%d", prefix, m.generation, random, m.lineage,
		min(m.delay.Milliseconds(), 1<<43-1))
}

func parseMark(name string) (m mark) {
	rest, knock := strings.CutPrefix(name, knocksPrefix)
	rest, protest := strings.CutPrefix(rest, protestsPrefix)
	twin := knock || protest

	fields := strings.Split(strings.TrimPrefix(rest, tierformat.ClaimsPrefix), "-")
	generation, err := strconv.ParseUint(fields[0], 10, 35)
	if err != nil {
		return m
	}

	if len(fields) == 4 {
		if ms, err := strconv.ParseUint(fields[3], 10, 43); err == nil {
			return mark{twin, protest, int64(generation), fields[2], time.Duration(ms) * time.Millisecond}
		}
	}
	if twin || generation == 0 {
		return m
	}
	return mark{generation: int64(generation), delay: unstatedDelay}
}

// generationOf is 0 for a name that is no claim's.
func generationOf(name string) int64 {
	if m := parseMark(name); !m.twin {
		return m.generation
	}
	return 0
}

// lineage is the same for a cluster and its copies, until one of them takes the bucket over.
func (t *Tier) lineage(taken int64) string {
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(fmt.Append(nil, t.c.ClusterID, "/", taken)))
}

// nameOf returns a new name for a claim, a knock or a protest.
func (t *Tier) nameOf(prefix string, generation, taken int64) string {
	return mark{generation: generation, lineage: t.lineage(taken), delay: t.c.Delay()}.name(prefix, t.c.Random())
}

// claimName returns a new name for the claim of a takeover.
func (t *Tier) claimName(generation int64) string {
	return t.nameOf(tierformat.ClaimsPrefix, generation, generation)
}
