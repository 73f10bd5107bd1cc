package mirror

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/mirror"
	"sekali/internal/testkit"
)

// set changes settings of a topic, given as NAME=VALUE with spaces between them.
func (s *site) set(topic, settings string) {
	s.t.Helper()
	var all []kadm.AlterConfig
	for field := range strings.FieldsSeq(settings) {
		setting, value, _ := strings.Cut(field, "=")
		all = append(all, kadm.AlterConfig{Name: setting, Value: &value})
	}
	done, err := s.admin.AlterTopicConfigs(s.t.Context(), all, topic)
	must(s.t, err)
	must(s.t, done[0].Err)
}

func (s *site) writeIDs(topic string, ids ...string) {
	s.t.Helper()
	for _, id := range ids {
		_, err := s.DB().Append(s.t.Context(), topic, sekali.Record{ID: id, Key: []byte(id), Value: []byte(id)})
		must(s.t, err)
	}
}

func TestRecordsWaitForSettingsThatKeepMore(t *testing.T) {
	t.Parallel()
	const hour, larger = "sekali.dedup.window.ms=3600000 ", "sekali.dedup.window.ms=3600000 sekali.dedup.max.ids=9"
	for title, before := range map[string]string{
		"window and table": "sekali.dedup.window.ms=1000 sekali.dedup.max.ids=1",
		"forgetful table":  hour + "sekali.dedup.max.ids=1 sekali.dedup.when.full=forget",
		"ids turned on":    "cleanup.policy=delete",
		"compaction":       "cleanup.policy=compact",
	} {
		t.Run(title, func(t *testing.T) {
			p := newPair(t, "a")
			p.from.set("a", before)
			var changing, late atomic.Bool
			var attempts atomic.Int32
			changed, ids := make(chan struct{}), []string{"1", "2", "3"}
			p.run(mirror.Options{
				Source: p.from.asSource(t, func(key kmsg.Key, _ []byte) bool {
					if changing.Load() && slices.Contains([]kmsg.Key{kmsg.Fetch, kmsg.DescribeConfigs}, key) {
						select {
						case <-changed:
						case <-t.Context().Done():
						}
					}
					return true
				}),
				Target: p.to.asTarget(t, func(key kmsg.Key, _ []byte) bool {
					return key != kmsg.IncrementalAlterConfigs || !late.Load() || attempts.Add(1) == 0
				}),
			})
			p.catchUp()
			changing.Store(true)
			late.Store(true)
			p.from.set("a", larger+" cleanup.policy=delete")
			p.from.writeIDs("a", ids...)
			close(changed)
			testkit.Eventually(t, "several attempts", func() bool { return attempts.Load() > 5 })
			if end := p.to.bounds("a").End; end > 0 {
				t.Errorf("M13: %d records were stored under the old settings", end)
			}
			late.Store(false)
			p.catchUp()
			p.promote()
			p.to.writeIDs("a", ids...)
			p.to.wantValues("M13", "a", ids...)
		})
	}
}
