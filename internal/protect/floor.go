package protect

import (
	"maps"
	"slices"
	"strings"

	"sekali/internal/base/retention"
)

// A protected topic never keeps less than it would without protection, or than it did before. So where it has no value
// of its own, it takes the default or its *floor*, whichever keeps more. The floor is the value that was in force:
//
//	default   7d   1y   30d
//	floor     7d   1y   1y
//	in force  7d   1y   1y
//
// The floors are stored with the topic's own settings, so that one write changes both, but no client sees them there.

// FloorPrefix, before the name of a setting, is the name under which its floor is stored.
const FloorPrefix = "sekali.floor."

// Split divides what is stored for a topic into its own settings and its floors.
func Split(stored map[string]string) (own, floors map[string]string) {
	own = map[string]string{}
	for name, value := range stored {
		of, isFloor := strings.CutPrefix(name, FloorPrefix)
		switch {
		case !isFloor:
			own[name] = value
		case floors == nil:
			floors = map[string]string{of: value}
		default:
			floors[of] = value
		}
	}
	return own, floors
}

// Join is the reverse of Split.
func Join(own, floors map[string]string) map[string]string {
	stored := map[string]string{}
	maps.Copy(stored, own)
	for name, value := range floors {
		stored[FloorPrefix+name] = value
	}
	return stored
}

// HasFloors reports whether what is stored for a topic includes a floor.
func HasFloors(stored map[string]string) bool {
	_, floors := Split(stored)
	return len(floors) > 0
}

// Guarded lists the settings by which a topic with these values could keep less.
func Guarded(values Values) (names []string) {
	for _, g := range guards {
		if g.matters(values) {
			names = append(names, g.name)
		}
	}
	return names
}

// Most returns a value of a setting that keeps all that a and b keep; a, if that does.
func Most(name, a, b string) string {
	if i := slices.IndexFunc(retention.Settings, func(s retention.Setting) bool { return s.Topic == name }); i >= 0 {
		s := retention.Settings[i] // of two cleanup policies, neither may be enough
		most, _ := s.Most([]retention.Wish{{Values: retention.Policy{s.Name: a}}, {Values: retention.Policy{s.Name: b}}})
		return most
	}

	if slices.ContainsFunc(guards, func(g guard) bool { return g.name == name && g.keepsLess(a, b) }) {
		return b
	}
	return a
}
