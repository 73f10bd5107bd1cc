package mirror

import (
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"sekali/internal/mirror"
	"sekali/internal/mirror/policy"
	"sekali/internal/testkit"
	"sekali/sekalitest"
)

// guardedPair mirrors the topic "pay-in" to a target that has the topic "salaries" of its own.
func guardedPair(t *testing.T) *pair {
	guarded := func(topic string) *site {
		return newSite(t, sekalitest.Topic(topic, 1),
			sekalitest.Set("authorizer.class.name", "acl"), sekalitest.Set("super.users", "User:ANONYMOUS"))
	}
	return &pair{t, guarded("pay-in"), guarded("salaries")}
}

func mayRead(user, topics string, pattern kadm.ACLPattern) *kadm.ACLBuilder {
	return kadm.NewACLs().Allow(user).AllowHosts("*").Topics(topics).Operations(kadm.OpRead).ResourcePatternType(pattern)
}

func (s *site) grant(acl *kadm.ACLBuilder) {
	s.t.Helper()
	results, err := s.admin.CreateACLs(s.t.Context(), acl)
	must(s.t, err)
	must(s.t, results[0].Err)
}

// readers returns the users that have an ALLOW on any topic, sorted.
func (s *site) readers() (users []string) {
	s.t.Helper()
	results, err := s.admin.DescribeACLs(s.t.Context(),
		kadm.NewACLs().Allow().AllowHosts().Topics().Operations().ResourcePatternType(kadm.ACLPatternAny))
	must(s.t, err)
	must(s.t, results[0].Err)

	for _, acl := range results[0].Described {
		users = append(users, acl.Principal)
	}
	slices.Sort(users)
	return users
}

func TestACopiedACLOpensNoTopicOfTheTarget(t *testing.T) {
	for topics, pattern := range map[string]kadm.ACLPattern{"*": kadm.ACLPatternLiteral, "sal": kadm.ACLPatternPrefixed} {
		t.Run(topics, func(t *testing.T) {
			t.Parallel()
			p := guardedPair(t)
			p.from.write("pay-in", "1")
			p.from.grant(mayRead("User:ann", "pay-", kadm.ACLPatternPrefixed))
			p.from.grant(mayRead("User:eve", topics, pattern))

			err := p.run(mirror.Options{}).exit()
			if wantError(t, "M13", err, "also covers the topic salaries"); !errors.Is(err, policy.ErrTooWide) {
				t.Errorf("%v is no ErrTooWide", err)
			}
			if got := p.to.readers(); !slices.Equal(got, []string{"User:ann"}) {
				t.Fatalf("M13: the target lets %q read", got)
			}

			p.to.grant(mayRead("User:eve", topics, pattern))
			p.copyAll(mirror.Options{})
			p.wantSame("pay-in")
		})
	}
}

func TestARejectedACLHoldsUpNoRevocationAndNoRecord(t *testing.T) {
	t.Parallel()
	p := guardedPair(t)
	ann := mayRead("User:ann", "pay-", kadm.ACLPatternPrefixed)
	p.from.grant(ann)
	p.from.write("pay-in", "1")
	p.run(mirror.Options{})
	p.catchUp()

	p.from.grant(mayRead("User:eve", "*", kadm.ACLPatternLiteral))
	_, err := p.from.admin.DeleteACLs(t.Context(), ann)
	must(t, err)
	testkit.Eventually(t, "the revocation", func() bool { return len(p.to.readers()) == 0 })

	p.from.write("pay-in", "2")
	p.catchUp()
	p.wantSame("pay-in")
}
