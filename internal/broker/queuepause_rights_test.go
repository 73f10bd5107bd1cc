package broker

import (
	"testing"

	"sekali/internal/access/auth"
	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
)

func TestOnlyAChangeOfAPauseNeedsAlterConfigs(t *testing.T) {
	s := startSecure(t, nil)
	ctx, owner := frontContext(t), s.Front().As(front.Owner)
	alice := s.Front().As(front.Identity{Principal: "User:alice"})
	s.allow("alice", auth.Describe, auth.Topic, "t")
	s.allow("alice", auth.Describe, auth.Group, "q")
	s.allow("alice", auth.DescribeConfigs, auth.Group, "q")

	frontWant(t, "create", owner.EnsureTopic(ctx, "t", 1, nil), nil)
	_, err := owner.Take(ctx, "q", "t", front.TakeOptions{})
	frontWant(t, "begin the queue", err, nil)

	for _, paused := range []bool{false, true, false} { // the first has no setting yet
		changed, err := queueadmin.SetPaused(ctx, alice, "q", paused)
		frontWant(t, "alice repeats the state", err, nil)
		if changed {
			t.Errorf("with paused %v, a repeat reports a change", paused)
		}

		_, err = queueadmin.SetPaused(ctx, alice, "q", !paused)
		frontWant(t, "alice changes the state", err, front.ErrDenied)
		_, err = queueadmin.SetPaused(ctx, owner, "q", !paused)
		frontWant(t, "the owner changes the state", err, nil)
	}
}
