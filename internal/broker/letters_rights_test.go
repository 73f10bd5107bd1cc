package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/feature"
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

// A dead letter without a copy still has the worker's reason, which may quote the record.
func TestOnlyAWriterOfTheDeadLetterTopicAddsATopicToAQueue(t *testing.T) {
	for _, copies := range []string{"true", "false"} {
		t.Run("copies="+copies, func(t *testing.T) { onlyAWriterAddsATopic(t, copies) })
	}
}

func onlyAWriterAddsATopic(t *testing.T, copies string) {
	s := startSecure(t, nil)
	ctx, owner := frontContext(t), s.Front().As(front.Owner)
	s.coordinate()
	s.topic("cards", 1, nil)
	s.topic("mails", 1, nil)
	s.allow("alice", auth.Read, auth.Topic, "mails")
	frontWant(t, "append", frontAppend(ctx, owner, "cards", make([]front.Record, 2)), nil)
	for _, queue := range []string{"q", "own"} {
		settings := map[string]string{share.DeadTopicSetting: "dlq.q", feature.DeadCopySetting: copies}
		if queue == "own" {
			settings[share.TopicSetting] = "mails"
		}
		frontWant(t, "the settings", owner.ConfigureGroup(ctx, queue, settings), nil)
		s.allow("alice", auth.Read, auth.Group, queue)
	}
	s.allow("alice", auth.Read, auth.Topic, "cards")
	s.allow("bob", auth.Read, auth.Topic, "cards")
	s.allow("bob", auth.Read, auth.Group, "q")
	s.allow("bob", auth.Write, auth.Topic, "dlq.q")

	alice := s.Front().As(front.Identity{Principal: "User:alice"})
	bob := s.Front().As(front.Identity{Principal: "User:bob"})
	take := func(user front.Caller, what string, want error) {
		t.Helper()
		_, err := user.Take(ctx, "q", "cards", front.TakeOptions{})
		frontWant(t, what, err, want)
	}
	frontWant(t, "a reader begins the queue's own topic", alice.BeginQueue(ctx, "own", "mails"), nil)
	take(alice, "a reader adds a topic", front.ErrDenied)

	reset := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "q", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "cards", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}}}}
	got := call[*kmsg.AlterShareGroupOffsetsResponse](t, s.loggedIn("alice"), reset)
	if got.ErrorCode != kerr.TopicAuthorizationFailed.Code {
		t.Fatalf("the reset got %+v", got)
	}

	take(bob, "a writer adds a topic", nil)
	take(alice, "a reader takes from that topic", nil)
}
