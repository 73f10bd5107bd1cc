package mirror

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"sekali"
	"sekali/internal/mirror"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/share/grouphold"
	"sekali/internal/testkit"
)

func (s *site) setGroup(group, name, value string) {
	s.t.Helper()
	must(s.t, s.DB().ConfigureQueue(s.t.Context(), group, map[string]string{name: value}))
}

// awaitGroupHold waits until a group has the hold or not, with this list of topics.
func (s *site) awaitGroupHold(group string, on bool, topics string) {
	s.t.Helper()
	testkit.Eventually(s.t, fmt.Sprintf("the hold of %s on %q", group, topics), func() bool {
		h, err := policy.ReadGroupHold(s.t.Context(), s.c.Kafka(), group)
		return err == nil && h.On == on && h.Listed == on && strings.Join(h.Topics, ",") == topics
	})
}

func TestAGroupWithTheHoldLosesNothingInATakeover(t *testing.T) {
	for _, how := range []string{"switch", "promotion"} {
		t.Run(how, func(t *testing.T) {
			p, ctx := newPair(t, "jobs", "outside"), t.Context()
			set := func(s *site, name, value string) {
				altered, err := s.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: name, Value: &value}}, "jobs")
				must(t, err)
				must(t, altered[0].Err)
			}

			// On the target each record has a segment. The size is set before the mirror creates the topic there,
			// since a later change could arrive after the records.
			set(p.from, "segment.bytes", "1048576")
			p.from.commit("billing", "outside", 0)
			p.run(mirror.Options{Topics: "jobs"})
			p.catchUp()

			for range 3 {
				_, err := p.from.DB().Append(ctx, "jobs", sekali.Record{Value: make([]byte, 600<<10)})
				must(t, err)
				p.catchUp()
			}
			p.from.commit("billing", "jobs", 1)
			p.catchUp()
			p.from.setGroup("billing", grouphold.EnableSetting, "true")

			if how == "switch" {
				must(t, p.switchOver())
			} else {
				p.to.awaitGroupHold("billing", true, "jobs")
				p.await("no risk", func(s *journal.State) bool { return len(s.QueueRisks) == 0 })
				p.promote()
			}

			set(p.to, "retention.ms", "1")
			testkit.Eventually(t, "retention", func() bool { return p.to.bounds("jobs").Start > 0 })
			if kept := p.to.Records("jobs"); len(kept) != 2 {
				t.Errorf("M14: the target has %d of the 2 unread records", len(kept))
			}
		})
	}
}

func TestTheMirrorTakesAwayOnlyHoldsThatItHasCopied(t *testing.T) {
	p := newPair(t, "jobs")
	for group, s := range map[string]*site{"copied": p.from, "local": p.to} {
		must(t, s.DB().ConfigureQueue(t.Context(), group,
			map[string]string{grouphold.EnableSetting: "true", grouphold.TopicsSetting: "jobs"}))
	}

	p.run(mirror.Options{})
	p.to.awaitGroupHold("copied", true, "jobs")

	p.from.setGroup("copied", grouphold.EnableSetting, "false")
	p.to.awaitGroupHold("copied", false, "")
	p.to.awaitGroupHold("local", true, "jobs")
}
