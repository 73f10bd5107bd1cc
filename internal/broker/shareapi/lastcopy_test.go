package shareapi_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/cluster/status"
	"sekali/internal/front/fronttag"
	"sekali/internal/share"
	"sekali/internal/testkit/bubble"
	"sekali/internal/wire"
	"sekali/sekalitest"
)

// In these tests retention by time meets what may be the last copy of an unfinished record or an open letter.

const copySetting = "errors.deadletterqueue.copy.record.enable"

// holdFinding returns what the leader says about a queue that holds the first partition of a topic back.
func (s *site) holdFinding(topic string) string {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.UnknownTags.Set(status.Tag, nil)
	body, _ := wire.TaggedField(&ask[*kmsg.DescribeQuorumResponse](s, s.leader, req).UnknownTags, status.Tag)

	var report status.Report
	s.must(json.Unmarshal(body, &report))
	for _, f := range report.Findings {
		if f.Kind == status.KindQueueHolds && f.Partition == topic+"-0" {
			return f.Text + "; " + f.Help
		}
	}
	return ""
}

// awaitStart waits until a topic starts at an offset, and has a finding with some words, which may be none. It looks
// seldom, since each step of retention takes a second.
func (s *site) awaitStart(topic string, offset int64, words string) {
	s.t.Helper()
	admin := s.admin()

	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(50 * time.Millisecond) {
		starts, err := admin.ListStartOffsets(s.t.Context(), topic)
		s.must(err)

		start := starts[topic][0].Offset
		if start > offset {
			s.t.Fatalf("retention has deleted offset %d of %s", offset, topic)
		}
		if start == offset && strings.Contains(s.holdFinding(topic), words) {
			return
		}
	}
	s.t.Fatalf("%s does not start at %d with a finding that says %q", topic, offset, words)
}

// expireUpTo lets all of a topic expire. Retention must stop at an offset, as in awaitStart.
func (s *site) expireUpTo(topic string, offset int64, words string) {
	s.t.Helper()
	s.alterTopic(topic, "retention.ms", "1")
	s.awaitStart(topic, offset, words)
}

// finishAlone appends a record that has a segment to itself, acknowledges it, and waits for its letter if it gets one.
func (s *site) finishAlone(how int8, headers ...sekali.Header) {
	letters := len(s.letters())
	if how == reject {
		letters++
	}

	s.alterTopic("t", "internal.segment.bytes", "1024")
	_, err := s.DB().Append(s.t.Context(), "t", sekali.Record{Value: make([]byte, 600), Headers: headers})
	s.must(err)

	s.expect(s.remark(how, fronttag.Remark{}), "")
	s.await(fmt.Sprint(letters), func() string { return fmt.Sprint(len(s.letters())) })
}

func TestLetterKeepsItsOriginalUnlessItsCopyIsKept(t *testing.T) {
	for name, giveUp := range map[string]func(*site){
		"the dead-letter topic has a retention": func(s *site) {
			_, err := s.admin().CreateTopic(s.t.Context(), 1, -1,
				map[string]*string{"errors.deadletterqueue.group.enable": new("true")}, "dlq.own")
			s.must(err)
			s.alterTopic("dlq.own", "retention.ms", "604800000")
			s.configure(share.DeadTopicSetting, "dlq.own")
			s.finishAlone(reject)
		},
		"the dead-letter topic has a size limit": func(s *site) {
			s.finishAlone(reject)
			s.alterTopic("dlq.g", "retention.bytes", "1000000")
		},
		"the dead-letter topic is compacted since": func(s *site) {
			s.finishAlone(reject)
			s.alterTopic("dlq.g", "cleanup.policy", "compact")
		},
		"the dead-letter topic is trimmed since": func(s *site) {
			s.finishAlone(reject)
			s.must(s.DB().Trim(s.t.Context(), sekali.Position{Topic: "dlq.g", Offset: 1}))
		},
		"the dead-letter topic is deleted since": func(s *site) {
			s.finishAlone(reject)
			_, err := s.admin().DeleteTopic(s.t.Context(), "dlq.g")
			s.must(err)
		},
		"the queue has no dead-letter topic any more": func(s *site) {
			s.finishAlone(reject)
			s.configure(share.DeadTopicSetting, "")
		},
		"copies were turned on later": func(s *site) {
			s.configure(copySetting, "false")
			s.finishAlone(reject)
			s.configure(copySetting, "true")
		},
		"the headers did not fit": func(s *site) {
			s.alterTopic("dlq.g", "max.message.bytes", "1100")
			s.finishAlone(reject, sekali.Header{Name: "trace", Value: make([]byte, 300)})
		},
		"the value did not fit": func(s *site) {
			s.alterTopic("dlq.g", "max.message.bytes", "500")
			s.finishAlone(reject)
		},
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			s, ctx := start(t), t.Context()
			s.must(s.DB().EnsureQueue(ctx, "g", "t", nil))
			s.finishAlone(accept)
			giveUp(s)

			s.expireUpTo("t", 1, "retention.ms=-1")
			s.must(s.DB().Redrive(ctx, "g", s.letters()...))
			s.expect(s.worker("a").fetch(9), "1-1:2")
		})
	}
}

func TestEachLetterIsJudgedByItsOwnCopy(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t), t.Context()
		s.must(s.DB().EnsureQueue(ctx, "g", "t", nil))
		s.finishAlone(reject)
		s.configure(copySetting, "false")
		s.finishAlone(reject)
		s.configure(copySetting, "true")

		s.expireUpTo("t", 1, "offset 1")
		letters := s.letters()
		s.expect(fmt.Sprint(letters[0].Gone, letters[1].Gone), "true false")

		s.must(s.DB().Dismiss(ctx, "g", letters[1]))
		s.awaitStart("t", 2, "")
	})
}

// The leader of the queue's topic is not its coordinator.
func TestLetterGivesUpItsOriginalOnceItsCopyIsKept(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t, sekalitest.Nodes(3)), t.Context()
		s.must(s.DB().EnsureQueue(ctx, "g", "t", nil))
		s.alterTopic("dlq.g", "retention.ms", fmt.Sprint(time.Hour.Milliseconds()))
		s.finishAlone(accept)
		s.finishAlone(reject)
		s.expireUpTo("t", 1, "offset 1")

		s.alterTopic("dlq.g", "retention.ms", "-1")
		s.awaitStart("t", 2, "")
		s.must(s.DB().RedriveCopies(ctx, "g", s.letters()...))
	})
}

func TestRetentionOfTheDeadLetterTopicWaitsForOpenLetters(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t), t.Context()
		s.must(s.DB().EnsureQueue(ctx, "g", "t", nil))
		s.finishAlone(reject)
		s.expireUpTo("t", 1, "")

		s.expireUpTo("dlq.g", 0, "has open letters")
		s.must(s.DB().RedriveCopies(ctx, "g", s.letters()...))
		s.awaitStart("dlq.g", 2, "")
	})
}

func TestLastCopyOutlivesAChangeOfTheDeadLetterTopic(t *testing.T) {
	for name, change := range map[string]func(*site){
		"to two others in turn": func(s *site) {
			s.configure(share.DeadTopicSetting, "dlq.b")
			s.must(s.DB().EnsureQueue(s.t.Context(), "g", "t", map[string]string{share.DeadTopicSetting: "dlq.c"}))
		},
		"to none, and then by a request that resets all else": func(s *site) {
			s.configure(share.DeadTopicSetting, "")
			resp := ask[*kmsg.AlterConfigsResponse](s, s.coordinator(), &kmsg.AlterConfigsRequest{
				Resources: []kmsg.AlterConfigsRequestResource{{
					ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
					Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: share.HoldSetting, Value: new("true")}}}}})
			s.expect(fmt.Sprint(resp.Resources[0].ErrorCode), "0")
		},
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			s, ctx := start(t), t.Context()
			s.must(s.DB().EnsureQueue(ctx, "g", "t", nil))
			s.finishAlone(reject)
			s.expireUpTo("t", 1, "")

			change(s)
			s.Kill()
			s.Restart()
			s.expireUpTo("dlq.g", 0, "has open letters")

			letters := s.letters()
			if letters[0].Reason == "" {
				t.Errorf("the letter has lost its reason: %+v", letters)
			}
			s.must(s.DB().RedriveCopies(ctx, "g", letters...))
			s.awaitStart("dlq.g", 2, "")
		})
	}
}

func TestQueueWithoutTheHoldFindsACopyInItsFormerTopic(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t), t.Context()
		s.must(s.DB().EnsureQueue(ctx, "g", "t", nil))
		unset := kmsg.IncrementalAlterConfigOpDelete
		resp := ask[*kmsg.IncrementalAlterConfigsResponse](s, s.coordinator(), &kmsg.IncrementalAlterConfigsRequest{
			Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
					{Name: share.HoldSetting, Op: unset}, {Name: share.TopicSetting, Op: unset}}}}})
		s.expect(fmt.Sprint(resp.Resources[0].ErrorCode), "0")

		s.finishAlone(reject)
		letters := s.letters()

		s.configure(share.DeadTopicSetting, "dlq.b")
		s.must(s.DB().Trim(ctx, sekali.Position{Topic: "t", Offset: 1}))
		s.must(s.DB().RedriveCopies(ctx, "g", letters...))
	})
}

func TestMalformedFormerIDsAreRejected(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		err := s.DB().ConfigureQueue(t.Context(), "g", map[string]string{share.FormerIDsSetting: "a:b"})
		s.contains(fmt.Sprint(err), "not a list of ID:FORMER_ID")
	})
}

func TestHoldOfAReusedQueueNameIsExplained(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t, sekalitest.Topic("second", 1)), t.Context()
		s.must(s.DB().EnsureQueue(ctx, "g", "t", nil))
		deleted, err := s.admin().DeleteGroup(ctx, "g")
		s.must(errors.Join(err, deleted.Err))
		_, err = s.DB().Take(ctx, "g", "second", sekali.TakeOptions{})
		s.must(err)

		s.putAlone(2)
		s.expireUpTo("t", 0, "offset 0")
		s.contains(s.holdFinding("t"), "unset "+share.TopicSetting)

		s.configure(share.TopicSetting, "")
		s.awaitStart("t", 2, "")
	})
}

func TestTopicThatIsCreatedAgainIsHeld(t *testing.T) {
	for _, named := range []string{"t", ""} {
		bubble.Subtest(t, share.TopicSetting+"="+named, func(t *testing.T) {
			s, ctx := start(t), t.Context()
			s.must(s.DB().EnsureQueue(ctx, "g", "t", nil))
			s.configure(share.TopicSetting, named)
			s.createAgain()
			s.expireUpTo("t", 0, "offset 0")

			s.Kill()
			s.Restart()
			s.expireUpTo("t", 0, "offset 0")
			s.expect(s.worker("a").fetch(1), "0-0:1")
		})
	}
}

func TestDeleteOffsetsEndsTheHoldOfAName(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t), t.Context()
		s.must(s.DB().EnsureQueue(ctx, "g", "t", nil))
		s.configure(share.TopicSetting, "")
		s.createAgain()
		s.expireUpTo("t", 0, "delete-offsets")

		resp := ask[*kmsg.DeleteShareGroupOffsetsResponse](s, s.coordinator(), &kmsg.DeleteShareGroupOffsetsRequest{
			GroupID: "g", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "t"}}})
		s.expect(fmt.Sprint(resp.ErrorCode, resp.Topics[0].ErrorCode), "0 0")
		s.awaitStart("t", 2, "")
	})
}

// createAgain replaces the topic by one that has two records, each in a segment of its own.
func (s *site) createAgain() {
	_, err := s.admin().DeleteTopic(s.t.Context(), "t")
	s.must(err)

	created, err := s.admin().CreateTopic(s.t.Context(), 1, -1, nil, "t")
	s.must(err)
	s.id = created.ID
	s.putAlone(2)
}
