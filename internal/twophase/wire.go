package twophase

import (
	"encoding/binary"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// tag is the private tag in EndTxn's request and response, and in a state of DescribeTransactions' response.
const tag = 1000

const (
	callSize   = 1 + 8 + TokenSize // op, claim, token
	resultSize = 8 + TokenSize     // claim, token; the reason follows
	markSize   = TokenSize + 8     // token, time
)

// Op is one of the three calls.
type Op uint8

// The calls, as they are numbered on the wire.
const (
	Recover Op = iota + 1
	Prepare
	Complete
)

// Call is a request to the coordinator of a transactional id.
type Call struct {
	Op     Op
	Claim  Claim // Prepare
	Token  Token // Complete
	Commit bool  // Complete
}

// ErrMalformed is returned for a call that is unknown or lacks its argument.
var ErrMalformed = errors.New("malformed call: want recover, prepare with a claim, or complete with a token")

// Check returns ErrMalformed unless c has exactly the arguments of its Op.
func (c Call) Check() error {
	switch {
	case c == Call{Op: Recover}:
	case c == Call{Op: Prepare, Claim: c.Claim} && c.Claim != 0:
	case c.Op == Complete && c.Claim == 0 && c.Token.Valid():
	default:
		return ErrMalformed
	}
	return nil
}

// Request encodes c. The producer id is -1, so a broker that skips the tag rejects the request and ends nothing.
func (c Call) Request(txnID string) *kmsg.EndTxnRequest {
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID = txnID
	req.ProducerID, req.ProducerEpoch = -1, -1
	req.Commit = c.Commit
	req.UnknownTags.Set(tag, c.Token.Append(binary.BigEndian.AppendUint64([]byte{byte(c.Op)}, uint64(c.Claim))))
	return req
}

// CallOf returns the call in a request; ok is false for a plain EndTxn. A call that cannot be decoded fails Check.
func CallOf(req *kmsg.EndTxnRequest) (c Call, ok bool) {
	if req.ProducerID != -1 {
		return c, false
	}

	b, ok := find(&req.UnknownTags)
	if len(b) == callSize {
		c = Call{Op: Op(b[0]), Claim: Claim(binary.BigEndian.Uint64(b[1:])), Token: ReadToken(b[9:]), Commit: req.Commit}
	}
	return c, ok
}

// Result is what a call returns beside its error code.
type Result struct {
	Claim  Claim  // Recover
	Token  Token  // Prepare; Recover, if it kept a transaction
	Reason string // of a rejection; may be empty
}

// Attach puts r into a response.
func (r Result) Attach(resp *kmsg.EndTxnResponse) {
	resp.UnknownTags.Set(tag, append(r.Token.Append(binary.BigEndian.AppendUint64(nil, uint64(r.Claim))), r.Reason...))
}

// ResultOf returns the result in a response, if it has one.
func ResultOf(resp *kmsg.EndTxnResponse) (r Result, ok bool) {
	b, _ := find(&resp.UnknownTags)
	if len(b) < resultSize {
		return r, false
	}
	return Result{Claim(binary.BigEndian.Uint64(b)), ReadToken(b[8:]), string(b[resultSize:])}, true
}

// Mark describes a prepared transaction. The zero Mark says that there is none.
type Mark struct {
	Token   Token
	SinceMs int64 // when it was prepared, by the coordinator's wall clock
}

// Attach puts m, unless it is zero, into the tags of a state of DescribeTransactions.
func (m Mark) Attach(tags *kmsg.Tags) {
	if !m.Token.IsZero() {
		tags.Set(tag, binary.BigEndian.AppendUint64(m.Token.Append(nil), uint64(m.SinceMs)))
	}
}

// MarkOf returns the mark in the tags of a state of DescribeTransactions.
func MarkOf(tags *kmsg.Tags) Mark {
	b, _ := find(tags)
	if len(b) < markSize {
		return Mark{}
	}
	return Mark{ReadToken(b), int64(binary.BigEndian.Uint64(b[TokenSize:]))}
}

func find(tags *kmsg.Tags) (b []byte, ok bool) {
	tags.Each(func(key uint32, value []byte) {
		if key == tag {
			b, ok = value, true
		}
	})
	return b, ok
}
