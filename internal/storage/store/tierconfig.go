package store

import (
	"fmt"
	"math"
	"strings"
)

const (
	tierSetting = "remote.storage.enable"
	asTotal     = -2 // a local retention that follows the total one
)

// RemoteConfig is the settings of a tiered topic that only its uploader needs.
type RemoteConfig struct {
	CopyDisabled    bool  // remote.log.copy.disable
	DeleteOnDisable bool  // remote.log.delete.on.disable
	LagMs, LagBytes int64 // remote.copy.lag.*

	localMs, localBytes int64 // as they are set
}

var tierRules = []rule{
	{name: "local.retention.bytes", typ: TypeLong, def: "-2", server: byName("log.local.retention.bytes"),
		min: -2, max: math.MaxInt64,
		doc:   "The size of a tiered partition above which uploaded segments leave the disk; -2: retention.bytes.",
		apply: func(c *TopicConfig, v value) { c.Remote.localBytes = v.n }},
	{name: "local.retention.ms", typ: TypeLong, def: "-2", server: byName("log.local.retention.ms"),
		min: -2, max: math.MaxInt64,
		doc:   "How long an uploaded segment stays on the disk after its newest record; -2: retention.ms.",
		apply: func(c *TopicConfig, v value) { c.Remote.localMs = v.n }},
	{name: "remote.copy.lag.bytes", typ: TypeLong, def: "-1", server: byName("log.remote.copy.lag.bytes"),
		min: -1, max: math.MaxInt64,
		doc: "A full segment is uploaded once this many newer bytes follow it, or sooner if remote.copy.lag.ms " +
			"is reached. -1 means local.retention.bytes.",
		apply: func(c *TopicConfig, v value) { c.Remote.LagBytes = v.n }},
	{name: "remote.copy.lag.ms", typ: TypeLong, def: "0", server: byName("log.remote.copy.lag.ms"),
		min: -1, max: math.MaxInt64,
		doc: "A full segment is uploaded once this many milliseconds have passed since its last write, or sooner " +
			"if remote.copy.lag.bytes is reached. -1 means local.retention.ms.",
		apply: func(c *TopicConfig, v value) { c.Remote.LagMs = v.n }},
	{name: "remote.log.copy.disable", typ: TypeBool, def: "false",
		doc:   "Stops the uploads of a tiered topic. What is in the bucket stays readable.",
		apply: func(c *TopicConfig, v value) { c.Remote.CopyDisabled = v.b }},
	{name: "remote.log.delete.on.disable", typ: TypeBool, def: "false",
		doc:   "Allows remote.storage.enable to be turned off, which deletes the records that only the bucket has.",
		apply: func(c *TopicConfig, v value) { c.Remote.DeleteOnDisable = v.b }},
	{name: tierSetting, typ: TypeBool, def: "false",
		doc:   "Moves old segments to the bucket. The nodes need remote.log.storage.system.enable=true.",
		apply: func(c *TopicConfig, v value) { c.Tier.On = v.b }},
}

// resolveTier derives the local retention of a tiered topic.
func (c *TopicConfig) resolveTier() {
	if !c.Tier.On {
		return
	}

	c.Tier.LocalMs = c.Remote.localMs
	if c.Tier.LocalMs == asTotal {
		c.Tier.LocalMs = c.RetainMs
	}

	c.Tier.LocalBytes = c.Remote.localBytes
	if c.Tier.LocalBytes == asTotal {
		c.Tier.LocalBytes = c.RetainBytes
	}
}

// describeTiers lists what a topic has in the bucket, briefly enough for an error message of the protocol.
func describeTiers(t *Topic) string {
	const listedMax = 100
	var lines []string
	for _, p := range t.parts {
		if k := p.tier.Load(); k != nil && k.Holds() {
			lines = append(lines, fmt.Sprintf("%s: offsets %d to %d, %d bytes", p.tp, k.Start, k.End-1, k.Bytes))
		}
	}

	if len(lines) > listedMax {
		lines = append(lines[:listedMax], fmt.Sprintf("and more in %d partitions", len(lines)-listedMax))
	}
	if len(lines) == 0 {
		return ""
	}
	return ". Of these the disks keep only what they still have: " + strings.Join(lines, "; ")
}

// checkTier tests the settings that a topic is to have; t is nil for a new one. admit is Config.AdmitTiered.
func checkTier(t *Topic, c *TopicConfig, admit func() error) error {
	switch tiered := t != nil && t.Config.Tier.On; {
	case tiered && !c.Tier.On && !c.Remote.DeleteOnDisable:
		return &InvalidConfigError{tierSetting, "turning it off deletes the records that only the bucket has: set " +
			"remote.log.delete.on.disable=true with it, or keep them with remote.log.copy.disable=true" +
			describeTiers(t)}
	case !c.Tier.On:
		return nil
	case !tiered && admit == nil:
		return &InvalidConfigError{tierSetting, "tiered storage is off on this node: start it with " +
			"remote.log.storage.system.enable=true"}
	case c.Compact:
		return &InvalidConfigError{tierSetting, "a topic whose cleanup.policy has 'compact' cannot be tiered"}
	case !tiered:
		if err := admit(); err != nil {
			return &InvalidConfigError{tierSetting, err.Error()}
		}
	}

	if c.Mirror != "" { // its total retention follows the source
		return nil
	}
	if err := c.Remote.checkLocal("retention.ms", c.Tier.LocalMs, c.RetainMs); err != nil {
		return err
	}
	return c.Remote.checkLocal("retention.bytes", c.Tier.LocalBytes, c.RetainBytes)
}

// checkLocal compares a local retention with the total one of that name.
func (r *RemoteConfig) checkLocal(name string, local, total int64) error {
	switch {
	case total >= 0 && (local < 0 || local > total):
		return &InvalidConfigError{"local." + name, fmt.Sprintf("%d keeps more than %s, %d", local, name, total)}
	case r.CopyDisabled && local >= 0 && local != total:
		return &InvalidConfigError{"local." + name, "with remote.log.copy.disable=true new records stay on the disk, " +
			"so it must be -2 or equal to " + name}
	}
	return nil
}
