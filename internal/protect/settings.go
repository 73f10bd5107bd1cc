package protect

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"sekali/internal/base/retention"
	"sekali/internal/mirror/owner"
)

const (
	idWindow   = "sekali.dedup.window.ms"
	dirtyRatio = "min.cleanable.dirty.ratio"
)

// Values returns the value in force of a topic setting, in its canonical form and without a unit.
type Values func(name string) string

// guard is a setting by which a topic can keep less.
type guard struct {
	name      string
	goes      string // what the topic then gives up
	keepsLess func(value, was string) bool
	while     func(Values) bool // it matters only then; nil: always
}

func (g guard) matters(values Values) bool { return g.while == nil || g.while(values) }

func hasIDs(values Values) bool { return values(idWindow) != "0" }

func holdsCompaction(values Values) bool { return isOne(values(dirtyRatio)) }

func lower(value, was string) bool { return retention.Setting{}.KeepsLess(value, was) }

func becomes(worse string) func(value, was string) bool {
	return func(value, was string) bool { return value == worse && was != worse }
}

// leavesOne reports whether a ratio falls from 1 to less.
func leavesOne(value, was string) bool { return isOne(was) && !isOne(value) }

func isOne(ratio string) bool {
	n, err := strconv.ParseFloat(ratio, 64)
	return err == nil && n >= 1
}

// ofPolicy are the guards of the settings whose defaults are part of the recorded policy.
var ofPolicy = func() (all []guard) {
	for _, s := range retention.Settings {
		if s.Topic != "" {
			all = append(all, guard{name: s.Topic, goes: s.Goes, keepsLess: s.KeepsLess})
		}
	}
	return all
}()

// guards leaves out the local retention of a tiered topic, whose records the bucket goes on serving, and the settings
// that only decide how promptly retention and compaction do what the others allow.
var guards = append([]guard{
	{name: idWindow, goes: "message ids are forgotten sooner, and their repeats stored again", keepsLess: lower},
	{name: "sekali.dedup.max.ids", goes: "fewer message ids are remembered", keepsLess: lower, while: hasIDs},
	{name: "sekali.dedup.when.full", goes: "message ids are forgotten early, and their repeats stored again",
		keepsLess: becomes("forget"), while: hasIDs},
	{name: "sekali.dedup.header", goes: "the ids in the former header are forgotten, and their repeats stored again",
		keepsLess: func(value, was string) bool { return value != was }, while: hasIDs},
	{name: "sekali.dedup.scope", goes: "a repeat that goes to another partition is stored again",
		keepsLess: becomes("partition"), while: hasIDs},
	{name: "sekali.dedup.on.conflict", goes: "a different record with a known message id is dropped",
		keepsLess: becomes("drop"), while: hasIDs},
	{name: "remote.storage.enable", goes: "the records that only the bucket has are deleted", keepsLess: becomes("false")},
	{name: dirtyRatio, goes: "compaction begins, which a ratio of 1 holds off", keepsLess: leavesOne,
		while: holdsCompaction},
	{name: "max.compaction.lag.ms", goes: "compaction begins sooner, although a ratio of 1 holds it off",
		keepsLess: lower, while: holdsCompaction},
	{name: owner.Setting, goes: "the mirror deletes whatever its source deletes",
		keepsLess: func(value, was string) bool { return value != "" && was == "" }},
}, ofPolicy...)

// Change is a change of a setting under which a topic keeps less.
type Change struct{ Setting, Was, Value, Goes string }

// String names the setting, its values and the effect.
func (c Change) String() string {
	return fmt.Sprintf("with %s changed from %s to %s, %s", c.Setting, cmp.Or(c.Was, "none"), cmp.Or(c.Value, "none"),
		c.Goes)
}

// KeepsLess lists the settings by which a topic keeps less after a change than before it.
func KeepsLess(before, after Values) (all []Change) {
	for _, g := range guards {
		was, value := before(g.name), after(g.name)
		if g.matters(before) && g.keepsLess(value, was) {
			all = append(all, Change{g.name, was, value, g.goes})
		}
	}
	return all
}

// CheckChange returns an *Error if a topic that is protected before a change would keep less after it. It makes no
// difference that the same change lifts the protection.
func CheckChange(topic string, before, after Values) error {
	var losses []string
	for _, c := range KeepsLess(before, after) {
		losses = append(losses, c.String())
	}

	if len(losses) == 0 {
		return nil
	}
	return &Error{topic, strings.Join(losses, "; ")}
}
