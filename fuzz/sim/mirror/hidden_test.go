package mirror

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"sekali/internal/mirror"
	"sekali/internal/mirror/journal"
	"sekali/sekalitest"
)

// withHiddenTopic has the topics a and old on the source, and a cut that was made while old was hidden.
func withHiddenTopic(t *testing.T) (p *pair, hide, reveal func()) {
	t.Parallel()
	p = &pair{t, newSite(t, sekalitest.Topic("a", 1), sekalitest.Topic("old", 1),
		sekalitest.Set("authorizer.class.name", "acl"), sekalitest.Set("allow.everyone.if.no.acl.found", "true"),
	), newSite(t)}
	p.from.write("old", "1", "2")
	p.from.commit("g", "old", 1)
	deny := kadm.NewACLs().Topics("old").Deny("User:ANONYMOUS").DenyHosts("*").
		Operations(kadm.OpAll).ResourcePatternType(kadm.ACLPatternLiteral)
	hide = func() {
		_, err := p.from.admin.CreateACLs(t.Context(), deny)
		must(t, err)
	}
	hide()
	if st := p.copyAll(mirror.Options{NoACLs: true}); len(st.Topics) != 1 {
		t.Fatalf("the mirror sees %+v", st.Topics)
	}
	return p, hide, func() {
		_, err := p.from.admin.DeleteACLs(t.Context(), deny)
		must(t, err)
	}
}

func TestOldTopicComesIntoView(t *testing.T) {
	p, _, reveal := withHiddenTopic(t)
	reveal()
	o := p.withoutCuts()
	o.NoACLs = true
	m := p.run(o)
	p.awaitStored("old")
	m.stop()
	p.wantRisk("M3", "topic old came into view")
	p.copyAll(mirror.Options{NoACLs: true})
	p.promote()
	p.to.wantValues("M3", "old", "1", "2")
	p.to.wantOffset("M11", "g", "old", 1)
}

func TestUnusedTopicKeepsTheCut(t *testing.T) {
	p := newPair(t, "a")
	p.copyAll(mirror.Options{})
	p.from.create("new")
	p.run(p.withoutCuts())
	p.await("the new topic", func(s *journal.State) bool { return len(s.Topics) == 2 })
	p.promote()
}

func TestTransactionNamesAHiddenTopic(t *testing.T) {
	p, hide, reveal := withHiddenTopic(t)
	reveal()
	p.from.transact("both", "a", "old")
	hide()
	p.run(mirror.Options{NoACLs: true})
	p.await("a cut or an obstacle", func(s *journal.State) bool {
		if s.Topics[0].Partitions[0].Limit > 0 {
			t.Fatal("M4: a cut has half of the transaction")
		}
		return strings.Contains(s.Progress.Obstacle, "needs Read on topic old")
	})
	reveal()
	p.catchUp()
	p.wantSame("a", "old")
}

func TestTransactionNamesADeletedTopic(t *testing.T) {
	p := newPair(t, "a", "deleted")
	p.from.transact("both", "a", "deleted")
	p.from.delete("deleted")
	p.copyAll(mirror.Options{})
	p.promote()
	p.to.wantValues("M4", "a", "both")
}
