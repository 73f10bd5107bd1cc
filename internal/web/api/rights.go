package api

import (
	"sekali/internal/access/auth"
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
		if !c.May(c.actor, n.op, n.kind, n.name) {
			return c.noteDenial(n, newProblem(front.ErrDenied, "the caller needs %v on %v %.300q", n.op, n.kind, n.name))
		}
	}
	return nil
}

func mayProduce(c *call) error {
	return c.authorize([]need{{auth.Write, auth.Topic, c.r.PathValue("topic")}})
}

func mayCommit(c *call) error { return c.authorize(readNeeds(c.r.PathValue("group"))) }

func mayTake(c *call) error {
	c.worksFor = c.r.PathValue("group")
	return mayCommit(c)
}

func mayPrepare(c *call) error {
	id := c.r.PathValue("id")
	return c.authorize([]need{{auth.Write, auth.TransactionalID, id}, {auth.TwoPhaseCommit, auth.TransactionalID, id}})
}

// mayWriteSomewhere is all that can be asked of a request whose topics and groups are in its body.
func mayWriteSomewhere(c *call) error {
	if c.MaySomewhere(c.who, auth.Write, auth.Topic) || c.MaySomewhere(c.who, auth.Read, auth.Group) {
		return nil
	}
	c.May(c.actor, auth.Write, auth.Topic, auth.Wildcard) // counts the denial
	return newProblem(front.ErrDenied, "the caller needs Write on each topic or Read on each group, and has them on none")
}

func (c *call) authorizeRead(topic string) error {
	return c.authorize([]need{{auth.Read, auth.Topic, topic}})
}

// mayCreate leaves it to the broker to check a right on the cluster, so that a caller with one causes no denial.
func mayCreate(c *call) error {
	if c.MaySomewhere(c.who, auth.Create, auth.Cluster) {
		return nil
	}
	return c.authorize([]need{{auth.Create, auth.Topic, c.r.PathValue("topic")}})
}
