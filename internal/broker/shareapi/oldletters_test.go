package shareapi_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/front/fronttag"
	"sekali/internal/share"
	"sekali/internal/testkit/bubble"
)

// In these tests the dead-letter topics have records that look like that of an open letter, but are older.

// dropTopicID writes dlq.g anew, with its last record as a node below feature level 6 writes it.
func (s *site) dropTopicID() {
	all := s.Records("dlq.g")
	last := &all[len(all)-1]
	last.Headers = slices.DeleteFunc(last.Headers, func(h sekali.Header) bool {
		return h.Name == "__dlq.errors.topic.id" || h.Name == "__dlq.errors.incarnation"
	})

	s.must(s.DB().Trim(s.t.Context(), sekali.Position{Topic: "dlq.g", Offset: last.At.Offset + 1}))
	for _, letter := range all {
		_, err := s.DB().Append(s.t.Context(), "dlq.g", letter.Record)
		s.must(err)
	}
}

// sendLettersTo creates a topic, and makes it the dead-letter topic.
func (s *site) sendLettersTo(topic string) {
	s.must(s.DB().EnsureQueue(s.t.Context(), "g", "t", map[string]string{share.DeadTopicSetting: topic}))
}

// rewind closes all letters, and lets the queue deliver its topic again.
func (s *site) rewind() {
	time.Sleep(2 * time.Millisecond) // letters in different topics are ordered by their timestamps

	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 0}}}}}
	resp := ask[*kmsg.AlterShareGroupOffsetsResponse](s, s.coordinator(), req)
	s.expect(fmt.Sprint(resp.ErrorCode, resp.Topics[0].Partitions[0].ErrorCode), "0 0")
}

// rejectOne gives up the next record, and waits for its letter.
func (s *site) rejectOne(reason string) {
	want := len(s.letters()) + 1
	s.expect(s.remark(reject, fronttag.Remark{Reason: reason}), "")
	s.await(fmt.Sprint(want), func() string { return fmt.Sprint(len(s.letters())) })
}

func TestLetterOfADeletedTopicClosesNoOther(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t), t.Context()
		s.rejectAll(sekali.Record{Value: []byte("a payment of the deleted topic")})
		s.dropTopicID()

		s.createAgain()
		s.sendLettersTo("dlq.b")
		s.rejectOne("of the new topic")
		s.must(s.DB().Trim(ctx, sekali.Position{Topic: "t", Offset: 2}))
		s.must(s.DB().Trim(ctx, sekali.Position{Topic: "dlq.b", Offset: 1}))

		s.isRejected(s.DB().RedriveCopies(ctx, "g", s.letters()...), "at offset 2 of dlq.g-0")

		// Either the record or the mark of a plan is enough to reject a dismissal.
		marked := s.letters()[0]
		s.isRejected(s.DB().Dismiss(ctx, "g", sekali.Letter{At: marked.At, Count: marked.Count}), "AssumeSameTopic")
		s.must(s.DB().Trim(ctx, sekali.Position{Topic: "dlq.g", Offset: 3}))
		s.isRejected(s.DB().Dismiss(ctx, "g", marked), "AssumeSameTopic")

		s.expect(fmt.Sprint(len(s.letters()), len(s.Records("t"))), "1 0")
	})
}

func TestCopyWithoutATopicIDReplacesNoOriginal(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t), t.Context()
		s.must(s.DB().EnsureQueue(ctx, "g", "t", nil))
		s.finishAlone(reject)
		s.finishAlone(reject)
		s.dropTopicID()

		s.expireUpTo("t", 1, "offset 1")
		s.must(s.DB().Redrive(ctx, "g", s.letters()[1]))
	})
}

// A redrive uses the latest record of a letter, so an earlier one that is whole must not let the original go.
func TestCopyFromBeforeAResetReplacesNoOriginal(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		s.sendLettersTo("dlq.g")
		s.finishAlone(reject)
		s.finishAlone(reject)

		s.rewind()
		s.rejectOne("with a copy")
		s.sendLettersTo("dlq.b")
		s.configure(copySetting, "false")
		s.rejectOne("without one")
		s.configure(copySetting, "true")
		s.sendLettersTo("dlq.g")

		s.expireUpTo("t", 1, "offset 1")
	})
}

func TestLetterHasTheReasonOfItsLatestRecord(t *testing.T) {
	for name, topics := range map[string][2]string{
		"in one topic":                  {"dlq.g", "dlq.g"},
		"in a later topic":              {"dlq.g", "dlq.b"},
		"in a topic that is used again": {"dlq.b", "dlq.g"},
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			s := start(t)
			s.sendLettersTo("dlq.g")
			s.sendLettersTo(topics[0])
			s.put(0, 1)
			s.rejectOne("test data")

			s.rewind()
			s.sendLettersTo(topics[1])
			s.rejectOne("bank offline")

			for filter, want := range map[string]string{"": "[bank offline]", "bank": "[bank offline]", "test": "[]"} {
				letters, err := s.DB().Letters(t.Context(), "g", sekali.LetterOptions{Reason: filter})
				s.must(err)

				reasons := []string{}
				for _, l := range letters {
					reasons = append(reasons, l.Reason)
				}
				s.expect(fmt.Sprint(filter, reasons), fmt.Sprint(filter, want))
			}
		})
	}
}

func TestParkedRecordHasNoReasonOfAnEarlierLetter(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		s.sendLettersTo("dlq.g")
		s.configure("share.delivery.count.limit", "2")
		s.configure(share.BackoffSetting, "0")
		s.put(0, 1)

		reasonAtTheLimit := func() string {
			for range 2 {
				s.expect(s.remark(release, fronttag.Remark{Reason: "test data"}), "")
			}
			s.await("1", func() string { return fmt.Sprint(len(s.letters())) })
			return s.letters()[0].Reason
		}
		s.expect(reasonAtTheLimit(), "test data")

		s.rewind()
		s.configure(share.DeadTopicSetting, "")
		s.expect(reasonAtTheLimit(), "")
	})
}
