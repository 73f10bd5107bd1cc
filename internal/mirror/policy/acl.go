package policy

import (
	"fmt"
	"slices"

	"sekali/internal/access/auth"
)

// ACL is one access rule. The journal stores it as JSON, with Kafka's numbers.
type ACL struct {
	Type       auth.ResourceType `json:"type"`
	Name       string            `json:"name"`
	Pattern    auth.PatternType  `json:"pattern"`
	Principal  string            `json:"principal"`
	Host       string            `json:"host"`
	Operation  auth.Operation    `json:"operation"`
	Permission auth.Permission   `json:"permission"`
}

// String describes the ACL in the words of Kafka's tools.
func (a ACL) String() string {
	return fmt.Sprintf("%v %v on %v %v %q for %q from %q",
		a.Permission, a.Operation, a.Pattern, a.Type, a.Name, a.Principal, a.Host)
}

// Scope says which topics and groups are mirrored.
type Scope struct{ Topic, Group func(name string) bool }

// covers reports whether an ACL is copied. Who administers the target is never the source's to say. A DENY is copied
// whatever it names, because it may be the exception to a wildcard or a prefix.
func (s Scope) covers(a ACL) bool {
	always := a.Permission == auth.Deny || a.Pattern != auth.Literal || a.Name == auth.Wildcard
	switch a.Type {
	case auth.Topic:
		return always || s.Topic(a.Name)
	case auth.Group:
		return always || s.Group(a.Name)
	default:
		return a.Type == auth.TransactionalID
	}
}

// without returns those of all that are not among others, in their order.
func without(all, others []ACL) []ACL {
	drop := make(map[ACL]bool, len(others))
	for _, a := range others {
		drop[a] = true
	}
	return slices.DeleteFunc(slices.Clone(all), func(a ACL) bool { return drop[a] })
}

// inOrder calls do with parts of all, and stops at an error. Those with the permission first precede the others.
func inOrder(all []ACL, first auth.Permission, do func([]ACL) error) error {
	later := slices.DeleteFunc(slices.Clone(all), func(a ACL) bool { return a.Permission == first })
	for _, kind := range [][]ACL{without(all, later), later} {
		for part := range slices.Chunk(kind, perRequest) {
			if err := do(part); err != nil {
				return err
			}
		}
	}
	return nil
}
