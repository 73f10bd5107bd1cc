package broker

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/blob"
	"sekali/internal/cluster/status"
	"sekali/internal/tier"
	"sekali/internal/tier/tierstatus"
	"sekali/meta"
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

// startRestored returns a node that has given its claim up as a restore does, and whose former owner is gone.
func startRestored(t *testing.T, b *testBucket) tieredPart {
	dir := t.TempDir()
	onDisk := func(c *Config) { c.Store.FS, c.Store.Dir = nil, dir } // a directory in memory never knocks

	n := startNode(t, tiersTo(t, b), onDisk)
	n.topic("t", 1, tieredTopic())
	p := tieredAt(n.node)
	p.write(0, 20)
	p.awaitMoved(20)
	p.core.Tier().Stop()

	state, _, err := p.meta.Snapshot(t.Context())
	p.must(err)
	_, err = p.meta.Txn(t.Context(), nil, []meta.Op{tier.Disown(state, true)})
	p.must(err)
	p.stop()

	return tieredAt(startNode(t, tiersTo(t, b), onDisk).node)
}

// beforeKnock calls f whenever a node is about to ask for the bucket's owner.
func (b *testBucket) beforeKnock(f func()) {
	b.beforePut.Store(new(func(name string) error {
		if strings.HasPrefix(name, "claims/twin-") {
			f()
		}
		return nil
	}))
}

// sendClaim sends what `sekali tier claim --execute` does, and returns a function that waits for the outcome.
func (p tieredPart) sendClaim() func() status.Outcome {
	body, err := json.Marshal(status.Change{Action: status.ClaimTier})
	p.must(err)
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.UnknownTags.Set(status.ChangeTag, body)

	c := p.dial()
	p.must(c.Send(req))
	return func() (out status.Outcome) {
		receive[*kmsg.DescribeQuorumResponse](p.t, c, req).UnknownTags.Each(func(_ uint32, value []byte) {
			p.must(json.Unmarshal(value, &out))
		})
		return out
	}
}

func TestRestoredClaimMayBeRepeatedWhileItWaits(t *testing.T) {
	t.Parallel()
	b := newBucket()
	p := startRestored(t, b)

	// A second knock is held back, so that its wait would include the first claim's takeover.
	var knocks atomic.Int32
	claimed, release := context.WithCancel(t.Context())
	defer release()
	b.beforeKnock(func() {
		if knocks.Add(1) > 1 {
			<-claimed.Done()
		}
	})

	first := p.sendClaim()
	eventually(t, "the knock", func() bool { return knocks.Load() > 0 })
	repeat := p.sendClaim()

	if out := first(); !out.Done {
		t.Errorf("the first claim: %+v", out)
	}
	release()
	if out := repeat(); !out.Done {
		t.Errorf("the repeat: %+v", out)
	}
}

func TestRestoredClaimSaysThatItsNodeStops(t *testing.T) {
	t.Parallel()
	b := newBucket()
	p := startRestored(t, b)

	b.beforeKnock(p.core.Tier().Stop)
	if out := p.sendClaim()(); out.Done || !strings.Contains(out.Stalled, "the node is stopping") {
		t.Errorf("the outcome is %+v", out)
	}
}
