package shareapi_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sekali"
	"sekali/internal/front/fronttag"
	"sekali/internal/share"
	"sekali/internal/testkit/bubble"
	"sekali/sekalitest"
)

// noDue is how the Due of a letter prints.
const noDue = "0001-01-01 00:00:00 +0000 UTC"

func (s *site) letters() []sekali.Letter {
	all, err := s.DB().Letters(s.t.Context(), "g", sekali.LetterOptions{WithGone: true})
	s.must(err)
	return all
}

func (s *site) alterTopic(topic string, pairs ...string) {
	var changes []kadm.AlterConfig
	for i := 0; i < len(pairs); i += 2 {
		changes = append(changes, kadm.AlterConfig{Name: pairs[i], Value: &pairs[i+1]})
	}
	altered, err := s.admin().AlterTopicConfigs(s.t.Context(), changes, topic)
	s.must(err)
	s.must(altered[0].Err)
}

// rejectAll appends records, and returns their letters.
func (s *site) rejectAll(records ...sekali.Record) []sekali.Letter {
	s.must(s.DB().EnsureQueue(s.t.Context(), "g", "t", nil))
	_, err := s.DB().Append(s.t.Context(), "t", records...)
	s.must(err)

	for range records {
		s.expect(s.remark(reject, fronttag.Remark{Reason: "closed"}), "")
	}
	s.await(fmt.Sprint(len(records)), func() string { return fmt.Sprint(len(s.letters())) })
	return s.letters()
}

func (s *site) isRejected(err error, want string) {
	if s.t.Helper(); !errors.Is(err, sekali.ErrRejected) {
		s.t.Fatalf("got %v, want a rejection", err)
	}
	s.contains(err.Error(), want)
}

func TestCopyOfALetterIsTheOriginalAgain(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t), t.Context()
		s.alterTopic("t", "sekali.dedup.window.ms", "3600000")
		letters := s.rejectAll(sekali.Record{ID: "p1", Key: []byte("k"), Value: []byte("v"),
			Headers: []sekali.Header{{Name: "trace", Value: []byte("7")}, sekali.NotBefore(time.Now().Add(-time.Hour)),
				{Name: "__dlq.errors.message", Value: []byte("m")}}})
		s.must(s.DB().Trim(ctx, sekali.Position{Topic: "t", Offset: 1}))

		s.isRejected(s.DB().Redrive(ctx, "g", letters...), "originals are gone")
		s.expect(fmt.Sprint(s.letters()), "[{{t 0 0} 1 closed true false false k "+noDue+"}]")

		for range 2 {
			s.must(s.DB().RedriveCopies(ctx, "g", letters...))
			s.PowerCut()
			s.Restart()
		}
		copies := s.Records("t")
		s.expect(fmt.Sprintf("%d %s %s %s %s", len(copies), copies[0].ID, copies[0].Key, copies[0].Value, copies[0].Headers),
			"1 p1 k v [{trace 7} {__dlq.errors.message m} {sekali-redriven g/0}]")
		s.expect(fmt.Sprint(s.letters()), "[]")
	})
}

func TestLetterStaysOpenUnlessItsCopyIsStored(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t), t.Context()
		s.alterTopic("t", "sekali.dedup.window.ms", "3600000")
		resent := sekali.Record{ID: "p2", Value: []byte("b")}
		letters := s.rejectAll(sekali.Record{ID: "p1", Value: []byte("a")}, resent)
		s.must(s.DB().Trim(ctx, sekali.Position{Topic: "t", Offset: 2}))

		s.must(s.DB().Trim(ctx, sekali.Position{Topic: "dlq.g", Offset: 1}))
		s.isRejected(s.DB().RedriveCopies(ctx, "g", letters[0]), "no whole copies")

		_, err := s.DB().Append(ctx, "t", resent)
		s.must(err)
		s.isRejected(s.DB().RedriveCopies(ctx, "g", letters[1]), "knows the message id")

		s.expect(fmt.Sprint(s.letters(), len(s.Records("t"))),
			"[{{t 0 0} 1  true false false  "+noDue+"} {{t 0 1} 1 closed true false false  "+noDue+"}] 1")
		s.await("<nil>", func() string { return fmt.Sprint(s.DB().Dismiss(ctx, "g", letters...)) })
		s.expect(fmt.Sprint(s.letters()), "[]")
	})
}

func TestTheCopyOfADeletedTopicsLetterIsNotRedriven(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t), t.Context()
		letters := s.rejectAll(sekali.Record{Value: []byte("a")})
		s.must(s.DB().Trim(ctx, sekali.Position{Topic: "t", Offset: 1}))

		// This is the letter of the same offset of another topic with that name.
		other := s.Records("dlq.g")[0].Record
		other.Value, other.Time = []byte("another payment"), time.Time{}
		for i, h := range other.Headers {
			if h.Name == "__dlq.errors.topic.id" {
				other.Headers[i].Value = []byte(strings.Repeat("0", 32))
			}
		}
		_, err := s.DB().Append(ctx, "dlq.g", other)
		s.must(err)

		s.must(s.DB().RedriveCopies(ctx, "g", letters...))
		s.expect(string(s.Records("t")[0].Value), "a")
	})
}

func TestATopicThatTheNodeCreatesKeepsItsLetters(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, sekalitest.Set("errors.deadletterqueue.auto.create.topics.enable", "true"))
		s.configure("errors.deadletterqueue.topic.name", "dlq.made")
		s.put(0, 1)
		s.expect(s.remark(reject, fronttag.Remark{}), "")

		s.await("-1", func() string {
			described, err := s.admin().DescribeTopicConfigs(t.Context(), "dlq.made")
			s.must(err)
			for _, c := range described[0].Configs {
				if c.Key == "retention.ms" {
					return c.MaybeValue()
				}
			}
			return "no topic"
		})
	})
}

func TestCopiesNeedTheirFeatureLevel(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t, sekalitest.Nodes(3), sekalitest.Set("sekali.cluster.level.max", "5")), t.Context()
		letters := s.rejectAll(sekali.Record{Value: []byte("a")})
		s.must(s.DB().Trim(ctx, sekali.Position{Topic: "t", Offset: 1}))

		s.isRejected(s.DB().RedriveCopies(ctx, "g", letters...), "needs feature level 6")
		s.expect(fmt.Sprint(len(s.letters()), len(s.Records("t"))), "1 0")
	})
}

func TestDueTimeInAnotherUnitIsParked(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, due := start(t), time.Now().Add(time.Hour)
		s.schedule(fmt.Sprint(due.Unix()), fmt.Sprint(due.UnixMicro()), fmt.Sprint(due.UnixMilli(), ".5"), "3600000", "0")
		s.expect(s.worker("a").fetch(9), "4-4:1")

		parked := s.letters()
		s.expect(fmt.Sprint(len(parked)), "4")
		for _, l := range parked {
			s.contains(l.Reason, "the header "+share.NotBeforeHeader)
		}

		s.must(s.DB().Dismiss(t.Context(), "g", parked...))
		s.contains(s.figures(), "lag 1 delayed 0 parked 0 lettered 0 dropped 0")
	})
}
