package replica

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// TestTheISRSettles: while nothing else happens, a leader stops proposing. It does not remove and admit a follower in
// turn, which would write to the metadata store as fast as that answers.
func TestTheISRSettles(t *testing.T) {
	const seeds, events, proposalsMax = 20_000, 20, 4

	for seed := range uint64(seeds) {
		r, b := rand.New(rand.NewPCG(seed, 0)), newBench(1, 2, 3)
		var trace []string

		for range events {
			trace = append(trace, b.randomEvent(r))

			for n := 0; b.proposed != nil; n++ {
				trace = append(trace, fmt.Sprint("ISR ", b.proposed))
				if n == proposalsMax {
					t.Fatalf("seed %d: the ISR does not settle after\n%s", seed, strings.Join(trace, "\n"))
				}
				b.see(b.key.Rev+1, b.proposed...)
			}
		}
	}
}

// randomEvent lets one thing happen to the leader, and describes it.
func (b *bench) randomEvent(r *rand.Rand) string {
	defer b.settle()
	id := 2 + r.Int32N(2)
	f := b.follower(id)

	switch r.IntN(7) {
	case 0:
		b.write(b.at.End + 10)
		return fmt.Sprint("write to ", b.at.End)
	case 1:
		durable := max(f.needs, b.at.End-10*r.Int64N(2))
		b.ack(id, durable)
		return fmt.Sprintf("node %d acknowledges %d", id, durable)
	case 2:
		b.round++
		return fmt.Sprint("confirm round ", b.round)
	case 3:
		b.confirm(id)
		return fmt.Sprintf("node %d confirms", id)
	case 4:
		b.join(id)
		return fmt.Sprintf("node %d has a new session", id)
	case 5:
		f.node.broken = !f.node.broken
		return fmt.Sprintf("the link to node %d is broken: %v", id, f.node.broken)
	default:
		d := time.Duration(r.IntN(5)) * 100 * ms
		b.wait(d)
		return fmt.Sprint("wait ", d)
	}
}
