package mirror

import (
	"testing"

	"sekali/internal/mirror"
	"sekali/internal/testkit"
	"sekali/sekalitest"
)

func newTieringSite(t *testing.T, o ...sekalitest.Option) *site {
	return newSite(t, append(o, sekalitest.Set("remote.log.storage.system.enable", "true"),
		sekalitest.Set("remote.log.manager.task.interval.ms", "5"))...)
}

// The mirror resumes where both sides have its last batch only in their buckets.
func TestTieredOnBothSides(t *testing.T) {
	t.Parallel()
	p := &pair{t, newTieringSite(t, sekalitest.Topic("a", 1)), newTieringSite(t)}
	p.from.write("a", "deleted", "one")
	p.copyAll(mirror.Options{})
	p.from.transact("two", "a")
	for _, s := range []*site{p.from, p.to} {
		s.set("a", "remote.storage.enable=true local.retention.bytes=0")
	}
	for _, s := range []*site{p.from, p.to} {
		testkit.Eventually(t, "the records to leave the disk", func() bool {
			local, err := s.admin.ListLocalLogStartOffsets(t.Context(), "a")
			return err == nil && local["a"][0].Offset == s.bounds("a").End
		})
	}
	p.from.purge("a", 1)
	p.copyAll(mirror.Options{})
	p.promote()
	p.to.transact("three", "a")
	p.to.wantValues("M3", "a", "one", "two", "three")
}
