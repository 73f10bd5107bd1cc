// Package safeguard records in the metadata what keeps strangers out of a node. The metadata has the users and the
// ACLs, but not the settings that enforce them, so only these records tell what a start must not lack.
package safeguard

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"sekali/internal/access/auth"
	"sekali/internal/base/retention"
	"sekali/meta"
)

const (
	// Key holds the safeguards that any node of this data has had, as a JSON list. Releases up to 0.8.0 leave a
	// safeguard in it that was turned off, so it binds only a node that has never served this data.
	Key = "protection"

	// NodePrefix is followed by a node's name. The key holds the safeguards of that node's last start.
	NodePrefix = Key + "/"
)

// The safeguards, as the records and the messages name them.
const (
	SomeLogin  = "a listener with logins"
	OnlyLogins = "logins on every listener"
	Authorizer = "ACLs"
)

// words are the names by which an operator removes safeguards.
var words = map[string]string{Authorizer: "acls", SomeLogin: "logins", OnlyLogins: "logins-on-every-listener"}

// Words returns the words that an operator may use.
func Words() []string { return []string{words[Authorizer], words[SomeLogin], words[OnlyLogins]} }

// Set is a list of safeguards.
type Set []string

// Named returns the safeguards that an operator's words remove.
func Named(given []string) (s Set) {
	for guard, word := range words {
		if slices.Contains(given, word) {
			s = append(s, guard)
		}
	}
	if slices.Contains(s, SomeLogin) {
		s = append(s, OnlyLogins)
	}
	return s
}

// Words is the shortest list of words that removes the set, with commas between them.
func (s Set) Words() string {
	if slices.Contains(s, SomeLogin) {
		s = s.Without(Set{OnlyLogins})
	}

	var all []string
	for _, guard := range s {
		all = append(all, words[guard])
	}
	return strings.Join(all, ",")
}

// String is the set as a part of a sentence.
func (s Set) String() string { return strings.Join(s, " and ") }

// With returns the union of two sets, sorted.
func (s Set) With(other Set) Set {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(s, other))))
}

// Without returns the safeguards that other does not have.
func (s Set) Without(other Set) Set {
	return slices.DeleteFunc(slices.Clone(s), func(guard string) bool { return slices.Contains(other, guard) })
}

// Read returns the set under a key, and whether there is one.
func Read(state *meta.State, key string) (s Set, recorded bool) {
	it, _ := state.Get(key)
	err := json.Unmarshal(it.Value, &s)
	return s, err == nil
}

// Op stores the set under a key.
func (s Set) Op(key string) meta.Op {
	value, _ := json.Marshal(append(Set{}, s.With(nil)...)) // strings always have a JSON form
	return meta.Op{Key: key, Value: value}
}

// Had returns the safeguards under Key. A restored backup that has no record, such as one of 0.3.0, is judged by its
// users and ACLs.
func Had(state *meta.State, rev meta.Rev) (Set, error) {
	had, recorded := Read(state, Key)
	_, restored := state.Get(retention.RestoredKey)
	if recorded || !restored {
		return had, nil
	}

	var stored auth.Store
	if err := stored.Follow(state, rev); err != nil {
		return nil, fmt.Errorf("users and ACLs: %w", err)
	}
	return Signs(&stored), nil
}

// Signs returns the safeguards that stored users and ACLs point to.
func Signs(stored *auth.Store) (had Set) {
	all := auth.Filter{Type: auth.AnyResource, Pattern: auth.AnyPattern, Operation: auth.AnyOperation,
		Permission: auth.AnyPermission}
	if len(stored.Find(all)) > 0 {
		had = append(had, Authorizer)
	}

	if len(stored.Users()) > 0 {
		had = append(had, SomeLogin)
	}
	return had
}
