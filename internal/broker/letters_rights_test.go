package broker

import (
	"testing"

	"sekali/internal/access/auth"
	"sekali/internal/front"
	"sekali/internal/share"
)

func TestDeadLettersGoOnlyWhereTheCallerCouldCopyThem(t *testing.T) {
	s := startSecure(t, nil)
	ctx, owner := frontContext(t), s.Front().As(front.Owner)
	alice := s.Front().As(front.Identity{Principal: "User:alice"})
	s.allow("alice", auth.AlterConfigs, auth.Group, "begun")
	s.allow("alice", auth.AlterConfigs, auth.Group, "named")
	s.allow("alice", auth.Write, auth.Topic, "dlq.mine")

	frontWant(t, "create", owner.EnsureTopic(ctx, "t", 1, nil), nil)
	_, err := owner.Take(ctx, "begun", "t", front.TakeOptions{})
	frontWant(t, "begin a queue", err, nil)
	frontWant(t, "name a topic", owner.ConfigureGroup(ctx, "named", map[string]string{share.TopicSetting: "t"}), nil)

	change := func(setting, value string, want error) {
		t.Helper()
		for _, queue := range []string{"begun", "named"} {
			err := alice.ConfigureGroup(ctx, queue, map[string]string{setting: value})
			frontWant(t, queue+" with "+setting+"="+value, err, want)
		}
	}

	change(share.DeadTopicSetting, "dlq.mine", front.ErrDenied)
	change("errors.deadletterqueue.copy.record.enable", "true", front.ErrDenied)
	change(share.TopicSetting, "other", front.ErrDenied)
	change(share.ParkSetting, "true", nil)

	s.allow("alice", auth.Read, auth.Topic, "t")
	change(share.DeadTopicSetting, "dlq.theirs", front.ErrDenied)
	change(share.DeadTopicSetting, "dlq.mine", nil)
}
