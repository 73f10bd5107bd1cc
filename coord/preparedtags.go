package coord

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/twophase"
)

// The private tags of an id for which recover was called.
const (
	tagClaim   = 1003 // claim (8), producers initialised since (1), prepares so far (8)
	tagMarked  = 1004 // int64 ms: when the Ongoing transaction was prepared
	tagOutcome = 1005 // token of the prepared transaction that was decided last (18), flags (1)
)

// The flags of tagOutcome.
const (
	outcomeCommit = 1 << iota
	outcomeByCall
)

// tagCount is the number of tags that setTags sets.
func (two *twoPhase) tagCount() int {
	n := 1
	if two.marked {
		n++
	}
	if !two.last.IsZero() {
		n++
	}
	return n
}

func (two *twoPhase) setTags(tags *kmsg.Tags) {
	claim := append(binary.BigEndian.AppendUint64(nil, uint64(two.claim)), two.inits)
	tags.Set(tagClaim, binary.BigEndian.AppendUint64(claim, uint64(two.count)))
	if two.marked {
		tags.Set(tagMarked, binary.BigEndian.AppendUint64(nil, uint64(two.sinceMs)))
	}

	if two.last.IsZero() {
		return
	}
	var flags byte
	if two.lastCommit {
		flags |= outcomeCommit
	}
	if two.lastByCall {
		flags |= outcomeByCall
	}
	tags.Set(tagOutcome, append(two.last.Append(nil), flags))
}

// readTwoPhase takes one of the tags into t, which is being decoded; false: it is malformed.
func (t *txn) readTwoPhase(tag uint32, val []byte) bool {
	if t.two == nil {
		t.two = new(twoPhase)
	}

	switch two := t.two; {
	case tag == tagClaim && len(val) == 17:
		two.claim, two.inits = twophase.Claim(binary.BigEndian.Uint64(val)), val[8]
		two.count = int64(binary.BigEndian.Uint64(val[9:]))
		return two.count >= 0
	case tag == tagMarked && len(val) == 8:
		two.marked, two.sinceMs = true, int64(binary.BigEndian.Uint64(val))
		return true
	case tag == tagOutcome && len(val) == twophase.TokenSize+1:
		flags := val[twophase.TokenSize]
		two.last = twophase.ReadToken(val)
		two.lastCommit = flags&outcomeCommit != 0
		two.lastByCall = flags&outcomeByCall != 0
		return two.last.Valid()
	}
	return false
}

// checkTwoPhase rejects decoded tags that contradict each other or the record.
func (t *txn) checkTwoPhase() error {
	switch {
	case t.two.claim == 0:
		return fmt.Errorf("%w: tags of a prepared transaction without a claim", ErrRecord)
	case t.two.marked && (t.state != Ongoing || t.epoch > maxClientEpoch || !t.mark().Token.Valid()):
		return fmt.Errorf("%w: prepared in state %s with token %s", ErrRecord, t.state, t.mark().Token)
	}
	return nil
}

// TwoPhase is what the record remembers of recover and complete: the latest claim (0: recover was never called), and
// the prepared transaction that was decided last with its outcome.
func (l Logged) TwoPhase() (claim twophase.Claim, last twophase.Token, committed bool) {
	if l.two == nil {
		return 0, last, false
	}
	return l.two.claim, l.two.last, l.two.lastCommit
}
