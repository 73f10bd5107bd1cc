// Package safeguard reads from a directory's metadata what has kept strangers out of its node. A backup has the users
// and the ACLs, but not the settings that enforce them, so only this record tells what a restored node must not lack.
package safeguard

import (
	"encoding/json"
	"fmt"

	"sekali/auth"
	"sekali/internal/base/retention"
	"sekali/meta"
)

// Key holds the safeguards that a node of this data has had, as a JSON list.
const Key = "protection"

// The safeguards, as the record and the messages name them.
const (
	SomeLogin  = "a listener with logins"
	OnlyLogins = "logins on every listener"
	Authorizer = "ACLs"
)

// Had returns the safeguards on record. A restored backup that has no record, such as one of 0.3.0, is judged by its
// users and ACLs.
func Had(state *meta.State, rev meta.Rev) (had []string, err error) {
	it, _ := state.Get(Key)
	recorded := json.Unmarshal(it.Value, &had) == nil
	_, restored := state.Get(retention.RestoredKey)
	if recorded || !restored {
		return had, nil
	}

	var stored auth.Store
	if err := stored.Follow(state, rev); err != nil {
		return nil, fmt.Errorf("users and ACLs: %w", err)
	}
	return signs(&stored), nil
}

func signs(stored *auth.Store) (had []string) {
	if len(stored.Users()) > 0 {
		had = append(had, SomeLogin)
	}

	all := auth.Filter{Type: auth.AnyResource, Pattern: auth.AnyPattern, Operation: auth.AnyOperation,
		Permission: auth.AnyPermission}
	if len(stored.Find(all)) > 0 {
		had = append(had, Authorizer)
	}
	return had
}
