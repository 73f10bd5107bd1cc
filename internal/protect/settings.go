package protect

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"sekali/internal/base/retention"
	"sekali/internal/mirror/owner"
)

const idWindow = "sekali.dedup.window.ms"

// Values returns the value in force of a topic setting, in its canonical form and without a unit.
type Values func(name string) string

// guard is a setting by which a topic can keep less.
type guard struct {
	name      string
	goes      string // what the topic then gives up
	keepsLess func(value, was string) bool
	ofIDs     bool // it matters only while the topic has message ids
}

func lower(value, was string) bool { return retention.Setting{}.KeepsLess(value, was) }

func becomes(worse string) func(value, was string) bool {
	return func(value, was string) bool { return value == worse && was != worse }
}

// leavesOne reports whether a ratio falls from 1 to less.
func leavesOne(value, was string) bool {
	isOne := func(text string) bool {
		ratio, err := strconv.ParseFloat(text, 64)
		return err == nil && ratio >= 1
	}
	return isOne(was) && !isOne(value)
}

// inherited are the guards of the settings that have a default among the brokers' settings.
var inherited = func() (all []guard) {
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
	{name: "sekali.dedup.max.ids", goes: "fewer message ids are remembered", keepsLess: lower, ofIDs: true},
	{name: "sekali.dedup.when.full", goes: "message ids are forgotten early, and their repeats stored again",
		keepsLess: becomes("forget"), ofIDs: true},
	{name: "sekali.dedup.on.conflict", goes: "a different record with a known message id is dropped",
		keepsLess: becomes("drop"), ofIDs: true},
	{name: "remote.storage.enable", goes: "the records that only the bucket has are deleted", keepsLess: becomes("false")},
	{name: "min.cleanable.dirty.ratio", goes: "compaction begins, which a ratio of 1 holds off", keepsLess: leavesOne},
	{name: owner.Setting, goes: "the mirror deletes whatever its source deletes",
		keepsLess: func(value, was string) bool { return value != "" && was == "" }},
}, inherited...)

// Pin adds to the own settings of a protected topic the defaults that decide what it keeps, so that no later change of
// a default reaches it, whether by a request, a settings file or a restore.
func Pin(own map[string]string, defaults Values) {
	if !On(own) {
		return
	}

	for _, g := range inherited {
		if _, set := own[g.name]; !set {
			own[g.name] = defaults(g.name)
		}
	}
}

// Change is a change of a setting under which a topic keeps less.
type Change struct{ Setting, Was, Value, Goes string }

// String names the setting, its values and the effect.
func (c Change) String() string {
	return fmt.Sprintf("with %s changed from %s to %s, %s", c.Setting, cmp.Or(c.Was, "none"), cmp.Or(c.Value, "none"),
		c.Goes)
}

// KeepsLess lists the settings by which a topic keeps less after a change than before it.
func KeepsLess(before, after Values) (all []Change) {
	hasIDs := before(idWindow) != "0"
	for _, g := range guards {
		was, value := before(g.name), after(g.name)
		matters := hasIDs || !g.ofIDs
		if matters && g.keepsLess(value, was) {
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
