package store

import (
	"hash/crc32"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"sekali/internal/base/units"
	"sekali/internal/storage/plog"
)

// TopicConfig keeps what was set apart from what holds. It is immutable once made, and made by ParseTopic and
// ParseServer alone; the zero value stands for the built-in defaults where defaults are asked for.
type TopicConfig struct {
	Set map[string]string // as written, but without units; in defaults: by the names of server settings
	plog.Config
	MinISR               int32   // min.insync.replicas; counts for no more than the replicas there are
	TimeBeforeMaxMs      int64   // message.timestamp.before.max.ms
	TimeAfterMaxMs       int64   // message.timestamp.after.max.ms
	DecompressedBytesMax int32   // max.decompressed.message.bytes
	CleanRatio           float64 // min.cleanable.dirty.ratio
	Remote               RemoteConfig

	base            map[string]string // effective defaults by topic setting, shared by all topics
	segmentOverride int64             // internal.segment.bytes, 0: not set
	jitterMs        int64
	compactionHeld  bool // see holdImported
	serverMinISR    bool // the defaults set min.insync.replicas
	idsInMemory     bool // the cluster is below the level of feature.IDRuns

	floors     map[string]string // of a protected topic; see floors.go
	floorsRose bool              // the metadata does not have them yet
	copiesWere map[string]string // the stored values of the copies that have risen with them
}

// builtin is the configuration of a topic and a server that set nothing.
var builtin = func() TopicConfig {
	base := make(map[string]string, len(table))
	for i := range table {
		base[table[i].name] = table[i].def
	}
	return resolve(base)
}()

// resolve makes defaults of values that have been checked.
func resolve(base map[string]string) TopicConfig {
	c := TopicConfig{base: base}
	for i := range table {
		r := &table[i]
		if r.apply == nil || base[r.name] == "" && r.typ != TypeList {
			continue
		}
		if v, err := r.parse(r.name, base[r.name]); err == nil {
			r.apply(&c, v)
		}
	}
	return c
}

// ParseTopic resolves what is set for a topic over the defaults. The error is an *InvalidConfigError.
func ParseTopic(set map[string]string, defaults TopicConfig) (TopicConfig, error) {
	if defaults.base == nil {
		defaults = builtin
	}
	c := defaults
	c.Set = maps.Clone(set)
	if c.Set == nil {
		c.Set = map[string]string{}
	}
	for _, name := range slices.Sorted(maps.Keys(set)) {
		r, ok := rules[name]
		if !ok {
			return TopicConfig{}, &InvalidConfigError{Name: name, Reason: "there is no such topic setting"}
		}
		v, err := r.parse(name, set[name])
		if err != nil {
			return TopicConfig{}, err
		}
		c.Set[name] = plain(name, set[name])
		if r.apply != nil {
			r.apply(&c, v)
		}
	}
	c.resolveTier()
	return c, c.consistent()
}

// plain replaces a value that has a unit by the number that Kafka and its clients understand.
func plain(name, text string) string {
	if _, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64); err == nil {
		return text
	}
	return units.Plain(name, text)
}

// consistent tests rules between settings.
func (c *TopicConfig) consistent() error {
	if c.CompactLagMinMs > c.CompactLagMaxMs {
		return &InvalidConfigError{Name: "min.compaction.lag.ms", Reason: strconv.FormatInt(c.CompactLagMinMs, 10) +
			" is more than max.compaction.lag.ms, " + strconv.FormatInt(c.CompactLagMaxMs, 10)}
	}
	return nil
}

// ParseServer makes defaults of server settings (log.retention.hours and its like); names that are no defaults of
// topic settings are passed over. The error is an *InvalidConfigError under the name of the server setting.
func ParseServer(props map[string]string) (TopicConfig, error) {
	base := maps.Clone(builtin.base)
	set := map[string]string{}
	for i := range table {
		r := &table[i]
		for _, s := range slices.Backward(r.server) { // the strongest name comes last and stays
			text, ok := props[s.name]
			if !ok {
				continue
			}
			v, err := s.parse(r, text)
			if err != nil {
				return TopicConfig{}, err
			}
			set[s.name], base[r.name] = plain(s.name, text), v.text
		}
	}
	c := resolve(base)
	c.Set, c.serverMinISR = set, states(set, "min.insync.replicas")
	return c, c.consistent()
}

// parse reads a server setting in its own unit and gives the value of the topic setting.
func (s server) parse(r *rule, text string) (value, error) {
	n, err := units.Of(s.name).Parse(text)
	if err == nil && n < 0 && r.name == "retention.ms" {
		return r.parse(s.name, "-1") // to a broker any negative retention is for ever
	}
	if s.unit == 1 {
		return r.parse(s.name, text)
	}
	if err == nil && n != int64(int32(n)) {
		err = strconv.ErrRange
	}
	if err != nil {
		return value{}, &InvalidConfigError{Name: s.name, Reason: strconv.Quote(text) + ": " + wholeNumber(s.name, err)}
	}
	if n > math.MaxInt64/s.unit {
		n = math.MaxInt64 / s.unit
	}
	return r.parse(s.name, strconv.FormatInt(n*s.unit, 10))
}

// Value is the effective value of a topic setting as text, "" if there is no such setting.
func (c TopicConfig) Value(name string) string {
	if _, topic := rules[name]; topic {
		if v, ok := c.Set[name]; ok {
			return v
		}
	}
	if most := c.idMaxDefault(); name == idMaxSetting && most > 0 {
		return strconv.Itoa(most)
	}
	if c.base == nil {
		return builtin.base[name]
	}
	return c.base[name]
}

// WithoutCompaction returns defaults under which no topic is compacted, whatever its settings are.
func (c TopicConfig) WithoutCompaction() TopicConfig {
	if c.base == nil {
		c = builtin
	}
	c.compactionHeld = true
	return c
}

// forLog is what the log of one partition gets: segment.ms less a jitter that is the partition's own.
func (c *TopicConfig) forLog(tp TP) plog.Config {
	p := c.Config
	if c.segmentOverride > 0 {
		p.SegmentBytes = c.segmentOverride
	}
	if p.Compact {
		p.SegmentMs = min(p.SegmentMs, p.CompactLagMaxMs) // what is not in a full segment is out of compaction's reach
	}
	if c.jitterMs > 0 {
		share := float64(crc32.ChecksumIEEE([]byte(tp.String()))) / (1 << 32)
		p.SegmentMs = max(p.SegmentMs-int64(share*float64(min(c.jitterMs, p.SegmentMs))), 1)
	}
	return p
}
