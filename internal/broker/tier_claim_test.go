package broker

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"sekali/internal/blob"
	"sekali/internal/tier"
	"sekali/internal/tier/tierstatus"
)

func (p tieredPart) planClaim() tierstatus.ClaimPlan {
	plan, err := p.core.Tier().PlanClaim(p.t.Context(), false)
	p.must(err)
	return plan
}

func (p tieredPart) awaitProtest(b *testBucket, lineage string) {
	eventually(p.t, "the protest", func() bool {
		protests, err := b.List(p.t.Context(), "claims/protest-")
		p.must(err)
		return len(protests) > 0 && strings.Contains(protests[len(protests)-1].Name, lineage)
	})
}

// renewAsTwin puts a claim of the owner's lineage far above the owner's own, and returns that lineage.
func (p tieredPart) renewAsTwin(b *testBucket, generation string) string {
	state, _, err := p.meta.Snapshot(p.t.Context())
	p.must(err)
	item, _ := state.Get(tier.ClaimKey)
	var claim struct{ Confirmed string }
	p.must(json.Unmarshal(item.Value, &claim))

	lineage := strings.Split(claim.Confirmed, "-")[2]
	name := "claims/" + generation + "-0123456789abcdef-" + lineage + "-0"
	p.must(blob.PutBytes(p.t.Context(), b, name, []byte("x")))
	return lineage
}

func TestTieredClaimOustsNoTwinThatItsPlanHasNotSeen(t *testing.T) {
	t.Parallel()
	b := newBucket()
	p, _ := startTiered(t, b)

	plan := p.planClaim()
	p.renewAsTwin(b, "0000010000")
	if err := p.core.Tier().Claim(t.Context(), plan); !errors.Is(err, tier.ErrTwin) {
		t.Errorf("the claim ends with %v, after the plan %+v", err, plan)
	}
}

func TestTieredNodeProtestsAgainAfterItsClaim(t *testing.T) {
	t.Parallel()
	b := newBucket()
	p, _ := startTiered(t, b)

	p.awaitProtest(b, p.renewAsTwin(b, "0000010000"))
	p.must(p.core.Tier().Claim(t.Context(), p.planClaim()))
	p.awaitProtest(b, p.renewAsTwin(b, "0000020000"))
}
