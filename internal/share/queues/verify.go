package queues

import "sekali/internal/share"

// After a restore or a mirror's takeover, offsets and counts repeat those of another history, of which the group knows
// nothing. Producers of that history are fenced, but a worker can make a new one and go on with the records that it has
// polled. Its claim, which has no incarnation, then equals that of the worker who really holds the offset.
//
// So a producer is verified first. Its claims are rejected until it claims a later delivery of a record that it has
// claimed here before. Its worker has then polled in this history, and is done with all earlier polls (Q2).

// verifyMax bounds each map of a verifier. What is forgotten costs a producer another delivery.
const verifyMax = 16384

// claimant is one instance of a producer. The id alone would let a paused worker inherit from its successor, because
// both have the same transactional id.
type claimant struct {
	group, connection string
	pid               int64
}

// attempt is a rejected claim of one record.
type attempt struct {
	claimant
	share.TP
	offset int64
}

// verifier lives in memory only, so that no backup has it.
type verifier struct {
	counts   map[attempt]int16
	verified map[claimant]bool
}

// verify takes current receipts, and reports whether the claimant may claim them.
func (v *verifier) verify(who claimant, claims []*claim) bool {
	for _, c := range claims {
		for _, s := range c.Receipts {
			if v.verified[who] {
				return true
			}

			at := attempt{who, c.key.TP, s.First}
			if before, ok := v.counts[at]; ok && before < s.Count {
				putBounded(&v.verified, who, true)
			} else {
				putBounded(&v.counts, at, s.Count)
			}
		}
	}
	return v.verified[who]
}

// putBounded evicts an arbitrary entry. If the oldest went, many producers could keep each other from ever passing.
func putBounded[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}

	for old := range *m {
		if len(*m) < verifyMax {
			break
		}
		delete(*m, old)
	}
	(*m)[key] = value
}

// unverified reports whether a claim, whose receipts are current, may be meant for records of another history. Its
// deliveries then give no record up.
func (g *group) unverified(in *ClaimIn, claims []*claim) bool {
	doubts, doubted := g.service.cfg.Doubts, false
	for _, part := range in.Parts {
		doubted = doubted || (part.Incarnation == 0 && doubts != nil && doubts(part.Topic))
	}
	if !doubted || g.verifier.verify(claimant{g.id, in.Connection, in.PID}, claims) {
		return false
	}

	for _, c := range claims {
		p := g.parts[c.key.TP]
		p.Excuse(c.Receipts...)
		g.settle(p, g.settings())
	}

	g.warn("a claim was rejected because its receipts may be from before a restore or a mirror's takeover; the "+
		"producer passes once it claims one of these records again", "group", g.id, "connection", in.Connection,
		"help", "a worker that polls only once for each producer never passes; see sekali.share.verify.producers")
	return true
}
