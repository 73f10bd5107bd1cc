package api

import (
	"sekali/auth"
	"sekali/internal/front"
)

// need is one right on one resource.
type need struct {
	op   auth.Operation
	kind auth.ResourceType
	name string
}

// readNeeds are the rights to store offsets of a group.
func readNeeds(group string, offsets ...front.Position) []need {
	needs := []need{{auth.Read, auth.Group, group}}
	for _, at := range offsets {
		needs = append(needs, need{auth.Read, auth.Topic, at.Topic})
	}
	return needs
}

// authorize rejects a request of several steps before the first of them is taken.
func (c *call) authorize(needs []need) error {
	for _, n := range needs {
		if !c.May(c.who, n.op, n.kind, n.name) {
			return newProblem(front.ErrDenied, "the caller needs %v on %v %.300q", n.op, n.kind, n.name)
		}
	}
	return nil
}
