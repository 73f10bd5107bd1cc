package mirror

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/mirror"
)

// firstAtLatest returns the first value that a new member of the group gets. It commits nothing, and calls
// assigned once it knows where it begins.
func (s *site) firstAtLatest(group, topic string, assigned func()) string {
	s.t.Helper()
	ready := make(chan struct{}, 1)
	member, err := kgo.NewClient(append(s.options(nil), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
		kgo.DisableAutoCommit(), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()),
		kgo.OnOffsetsFetched(func(context.Context, *kgo.Client, *kmsg.OffsetFetchResponse) error {
			select {
			case ready <- struct{}{}:
			default:
			}
			return nil
		}))...)
	must(s.t, err)
	defer member.Close()

	<-ready
	assigned()
	fetches := member.PollRecords(s.t.Context(), 1)
	must(s.t, fetches.Err())
	return string(fetches.Records()[0].Value)
}

func TestAGroupThatNeverCommittedSkipsNothingAfterATakeover(t *testing.T) {
	for _, how := range []string{"switch", "promotion"} {
		t.Run(how, func(t *testing.T) {
			p := newPair(t, "a")
			p.from.firstAtLatest("billing", "a", func() { p.from.write("a", "first", "second") })

			if how == "switch" {
				p.run(mirror.Options{})
				p.catchUp()
				must(t, p.switchOver())
			} else {
				p.copyAll(mirror.Options{})
				p.promote()
			}

			p.to.wantOffset("M11", "billing", "a", 0)
			if got := p.to.firstAtLatest("billing", "a", func() {}); got != "first" {
				t.Errorf("the group begins with %q on the target", got)
			}
		})
	}
}
