package queues

import (
	"errors"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share"
)

// ClaimIn is a TxnOffsetCommit to a share group.
type ClaimIn struct {
	Group, Member string
	Generation    int32
	PID           int64
	Epoch         int16
	Connection    string // tells apart the producers that share an id
	Serial        int64  // that no claim in the journal has
	Trial         bool   // see share.TrialBit
	Parts         []ClaimPart
}

// ClaimPart is one partition of a claim. A topic id or incarnation that is zero is not checked.
type ClaimPart struct {
	share.TP
	Incarnation int64
	Receipts    string
}

// unplaced is the journal offset of a claim whose append has not ended.
const unplaced = math.MaxInt64

// claim is the record of an open transaction's receipts in one partition.
type claim struct {
	share.Claim
	key   share.Key
	at    int64
	epoch int16
	ended bool   // its marker may be in the journal already
	g     *group // nil during a load
}

func (c *claim) record() Record { return Record{c.key.Encode(), c.Encode()} }
func (c *claim) isTrial() bool  { return c.key.Serial&share.TrialBit != 0 }
func (c *claim) weight() int    { return itemCost + len(c.key.Group) + 24*len(c.Receipts) }

// Claim stages all receipts or none (Q3). The shard appends the records in the same step, and then calls Logged for
// each, or undo if it is certain that they were not written.
func (t *Table) Claim(in *ClaimIn) (recs []Record, undo func(), code *kerr.Error) {
	g := t.groups[in.Group]
	claims, code := t.check(g, in)
	if code != nil {
		retried := code.Retriable || code == kerr.ConcurrentTransactions
		if refused := t.hooks().ClaimRefused; refused != nil && !retried {
			refused(in.Group, code)
		}
		return nil, nil, code
	}

	for _, c := range claims {
		g.stage(c)
		recs = append(recs, c.record())
		t.claims[in.PID] = append(t.claims[in.PID], c)
	}

	return recs, func() {
		t.end(in.PID, func(c *claim) bool { return slices.Contains(claims, c) },
			func(c *claim, p *partition, set *share.Settings) { p.Unstage(c.Receipts, set) })
	}, nil
}

// check returns a claim for each partition of a request, or why the whole request is rejected. It stages nothing.
// ILLEGAL_GENERATION stands for every receipt that may not be claimed.
func (t *Table) check(g *group, in *ClaimIn) (claims []*claim, _ *kerr.Error) {
	dead := in.Member == share.DeadMember
	switch {
	case g == nil || in.PID < 0 || !share.Claims(in.Member):
		return nil, kerr.GroupIDNotFound
	case g.altering:
		return nil, kerr.CoordinatorNotAvailable
	case in.Generation != 1:
		return nil, kerr.IllegalGeneration
	case in.Member == share.ClaimMember && !g.settings().Committed:
		t.warn("a claim was rejected because its share group may deliver aborted records; set the group's "+
			"share.isolation.level to read_committed", "group", g.id)
		g.excuseLocks(g.settings()) // their workers are likely to stop
		return nil, kerr.InvalidRequest
	}

	seen := make(map[*partition]bool)
	for _, part := range in.Parts {
		if part.ID == [16]byte{} {
			part.ID, _, _ = t.shard.Topic(part.Topic)
		}
		p := g.parts[part.TP]
		receipts, err := share.ParseReceipts(part.Receipts)
		if errors.Is(err, share.ErrMalformed) || seen[p] {
			t.warn("a claim was rejected; it must name each partition once, with metadata such as 40-44:1,47:2",
				"group", g.id, "topic", part.Topic, "partition", part.Partition)
			return nil, kerr.InvalidRequest
		}
		if err != nil || p == nil || (part.Incarnation != 0 && part.Incarnation != p.Incarnation()) {
			return nil, kerr.IllegalGeneration
		}

		c := &claim{
			Claim: share.Claim{Incarnation: p.Incarnation(), Receipts: receipts}, at: unplaced, epoch: in.Epoch,
			key: share.Key{Type: share.KeyClaim, Group: g.id, TP: part.TP, Serial: in.Serial},
		}
		if dead && g.settings().Delays {
			c.key.Serial |= share.LetterBit
		}
		if in.Trial {
			c.key.Serial |= share.TrialBit
		}

		ok, staged := p.Claimable(receipts, dead)
		if in.Member == share.LetterMember {
			ok, staged = p.LettersClaimable(receipts)
		}

		var rival *claim
		if ok && staged {
			rival = t.rivalOf(in.PID, c)
		}
		if rival != nil && rival.isTrial() { // its abort would leave the receipt current, so the client is to retry
			return nil, kerr.ConcurrentTransactions
		}
		if !ok || rival != nil {
			t.late.noteRejected(g, part.TP, receipts)
			return nil, kerr.IllegalGeneration
		}
		if g.ambiguous(&part, receipts) {
			return nil, kerr.IllegalGeneration
		}

		claims = append(claims, c)
		seen[p] = true
	}

	if g.unverified(in, claims) {
		return nil, kerr.IllegalGeneration
	}
	return claims, nil
}

// rivalOf returns a claim of another transaction that has a record of c, or nil.
func (t *Table) rivalOf(pid int64, c *claim) *claim {
	for owner, claims := range t.claims {
		for _, o := range claims {
			same := owner == pid && o.epoch == c.epoch && !o.ended
			if !same && o.key.Group == c.key.Group && o.key.TP == c.key.TP && share.Overlap(o.Receipts, c.Receipts) {
				return o
			}
		}
	}
	return nil
}

func (g *group) stage(c *claim) {
	c.g = g
	g.open++
	g.shard.Hold(c.weight())
	if p := g.current(c.key.TP, c.Incarnation); p != nil {
		p.Stage(c.Receipts)
	}
}

// end removes the chosen claims of a producer, and calls apply for those whose partition still has its state.
func (t *Table) end(pid int64, chosen func(*claim) bool, apply func(*claim, *partition, *share.Settings)) []*claim {
	var ended []*claim
	t.claims[pid] = slices.DeleteFunc(t.claims[pid], func(c *claim) bool {
		if !chosen(c) {
			return false
		}
		ended = append(ended, c)
		return true
	})
	if len(t.claims[pid]) == 0 {
		delete(t.claims, pid)
	}

	for _, c := range ended {
		if c.g == nil {
			continue
		}
		c.g.open--
		t.shard.Hold(-c.weight())
		if p := c.g.current(c.key.TP, c.Incarnation); p != nil {
			set := c.g.settings()
			apply(c, p, set)
			c.g.settle(p, set)
		}
	}
	return ended
}

// Logged notes that a transaction's record of a share group lies at an offset of the journal.
func (t *Table) Logged(at, pid int64, epoch int16, r Record) error {
	key, value, err := share.Decode(r.Key, r.Value)
	logged, ok := value.(*share.Claim)
	if !ok {
		return errors.Join(errors.New("queues: a transaction has a record that is no claim"), err)
	}

	// A rejected append leaves its serial to the next one, but is undone before that one is logged.
	for _, c := range t.claims[pid] {
		if c.at == unplaced && c.key == key {
			c.at = at
			return nil
		}
	}

	t.claims[pid] = append(t.claims[pid], &claim{Claim: *logged, key: key, at: at, epoch: epoch})
	return nil
}

// Ended notes that the journal no longer vouches for a producer's open transaction. Before transaction version 2 its
// next one has the same epoch, and must not pass for the owner of the claims whose marker is on its way.
func (t *Table) Ended(pid int64) {
	for _, c := range t.claims[pid] {
		c.ended = true
	}
}

// Decide applies the marker at an offset of the journal. It calls keep for each claim that is committed by it: the
// record is live until its tombstone.
func (t *Table) Decide(pid, offset int64, commit bool, keep func(at int64, r Record)) {
	if len(t.claims[pid]) == 0 {
		return
	}

	decided := t.end(pid, func(c *claim) bool { return c.at <= offset },
		func(c *claim, p *partition, set *share.Settings) {
			switch {
			case commit && c.key.Serial&share.LetterBit != 0:
				p.Letter(c.Receipts)
			case !commit && c.isTrial():
				p.AbortTrial(c.Receipts, set)
			default:
				p.Decide(c.Receipts, commit, set)
			}
		})

	if !commit {
		return
	}
	for _, c := range decided {
		keep(c.at, c.record())
		if c.g != nil {
			c.g.pending.spent = append(c.g.pending.spent, c.key)
			c.g.writeSoon()
		}
	}
}

// FirstOpen is the lowest journal offset of an open claim, or limit if there is none below it.
func (t *Table) FirstOpen(limit int64) int64 {
	for _, claims := range t.claims {
		for _, c := range claims {
			limit = min(limit, c.at)
		}
	}
	return limit
}
