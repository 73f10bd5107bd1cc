package shareapi_test

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/internal/share"
	"sekali/internal/testkit"
	"sekali/internal/testkit/bubble"
	"sekali/sekalitest"
)

// startQueue has the queue "q" for the topic "in".
func startQueue(t *testing.T) (*site, *sekali.DB, *kgo.Client) {
	s := start(t, sekalitest.Topic("in", 1), sekalitest.Topic("second", 1))
	s.must(s.DB().EnsureQueue(t.Context(), "q", "in", nil))

	client, err := kgo.NewClient(kgo.SeedBrokers(s.Addrs()...), kgo.Dialer(s.connect))
	s.must(err)
	t.Cleanup(client.Close)
	return s, s.DB(), client
}

func TestAStockConsumerMayAddATopicToAQueue(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, db, _ := startQueue(t)
		_, err := db.Append(t.Context(), "second", sekali.Record{Value: []byte("a")})
		s.must(err)

		consumer, err := kgo.NewClient(kgo.SeedBrokers(s.Addrs()...), kgo.Dialer(s.connect),
			kgo.ShareGroup("q"), kgo.ConsumeTopics("in", "second"))
		s.must(err)
		defer consumer.Close()

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for len(consumer.PollFetches(ctx).Records()) == 0 {
			s.must(ctx.Err())
		}
	})
}

func TestADeletedQueueBindsItsNameToNoTopic(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, db, client := startQueue(t)
		deleted, err := kadm.NewClient(client).DeleteGroup(t.Context(), "q")
		s.must(err)
		s.must(deleted.Err)

		_, err = db.Take(t.Context(), "q", "second", sekali.TakeOptions{})
		s.must(err)
	})
}

// A program that knows nothing of copies passes on all that it lists, and repeats that after any error.
func TestRedriveClosesAllThatLettersLists(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, db, _ := startQueue(t)
		ctx := t.Context()
		for _, value := range []string{"gone", "kept"} {
			_, err := db.Append(ctx, "in", sekali.Record{Value: []byte(value)})
			s.must(err)
			taken, err := db.Take(ctx, "q", "in", sekali.TakeOptions{Wait: time.Minute})
			s.must(err)
			s.must(db.RejectBecause(ctx, "closed", taken[0].Receipt))
		}
		testkit.Eventually(t, "two letters", func() bool {
			letters, _ := db.Letters(ctx, "q", sekali.LetterOptions{Reason: "closed"})
			return len(letters) == 2
		})
		s.must(db.Trim(ctx, sekali.Position{Topic: "in", Offset: 1}))

		var letters []sekali.Letter
		for _, o := range []sekali.LetterOptions{{Limit: 1}, {Reason: "closed", Limit: 1}, {}} {
			var err error
			letters, err = db.Letters(ctx, "q", o)
			if len(letters) != 1 || letters[0].At.Offset != 1 {
				t.Fatalf("with %+v the letters are %+v, %v", o, letters, err)
			}
		}
		s.must(db.Redrive(ctx, "q", letters...))

		if left, err := db.Letters(ctx, "q", sekali.LetterOptions{WithGone: true}); len(left) != 1 || !left[0].Gone {
			t.Errorf("the letters that are left are %+v, %v", left, err)
		}
	})
}

func TestRedriveLeavesABadDueTimeParked(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, db, client := startQueue(t)
		ctx := t.Context()
		seconds := kgo.RecordHeader{Key: share.NotBeforeHeader, Value: []byte("1900000000")}
		s.must(client.ProduceSync(ctx, &kgo.Record{Topic: "in", Headers: []kgo.RecordHeader{seconds}}).FirstErr())
		s.must(client.ProduceSync(ctx, &kgo.Record{Topic: "in", Value: []byte("other")}).FirstErr())

		taken, err := db.Take(ctx, "q", "in", sekali.TakeOptions{Wait: time.Minute})
		s.must(err)
		s.must(db.Reject(ctx, taken[0].Receipt))

		var letters []sekali.Letter
		testkit.Eventually(t, "a parked record and a letter", func() bool {
			letters, _ = db.Letters(ctx, "q", sekali.LetterOptions{WithGone: true})
			return len(letters) == 2
		})
		if plain, err := db.Letters(ctx, "q", sekali.LetterOptions{Limit: 1}); len(plain) != 1 || plain[0].At.Offset != 1 {
			t.Errorf("a program that redrives all that it lists gets %+v, %v", plain, err)
		}

		s.isRejected(db.Redrive(ctx, "q", letters...), "with the right time")
		s.isRejected(db.RedriveCopies(ctx, "q", letters...), "with the right time")

		taken, err = db.Take(ctx, "q", "in", sekali.TakeOptions{MaxRecords: 2, Wait: time.Minute})
		if len(taken) != 1 || string(taken[0].Value) != "other" {
			t.Fatalf("the queue delivers %+v, %v", taken, err)
		}
		s.must(db.Dismiss(ctx, "q", letters...))
	})
}
