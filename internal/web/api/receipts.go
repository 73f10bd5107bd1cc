package api

import (
	"errors"
	"slices"
	"strconv"
	"sync/atomic"

	"sekali/internal/front"
)

// WritesTopic holds two records for each request to /v1/writes, both with the hash of the Idempotency-Key as their key.
// The receipt has that hash as its message id, so the topic's deduplication finds a repeat. The response follows in the
// same transaction, and names the receipt's offset in a header.
const WritesTopic = "__sekali_writes"

const (
	writesPartitions = 8
	idMaxSetting     = "sekali.dedup.max.ids"
	receiptHeader    = "receipt"
)

// receipts is what a node knows of WritesTopic.
type receipts struct {
	ready atomic.Bool
	turn  chan struct{} // holds an element while the topic is set up
}

// knownReceipt ends a transaction whose key has been used.
type knownReceipt struct{ at front.Position }

func (knownReceipt) Error() string { return "the receipt is known" }

var errNoReceipts = &front.Error{Kind: front.ErrUnavailable, Message: WritesTopic + " is gone; try again"}

// ensureReceipts creates the topic, or gives it this node's window, at the first request.
func (c *call) ensureReceipts() error {
	if c.receipts.ready.Load() {
		return nil
	}

	select {
	case c.receipts.turn <- struct{}{}:
		defer func() { <-c.receipts.turn }()
	case <-c.ctx.Done():
		return newProblem(front.ErrUnavailable, "%s is not set up yet; try again", WritesTopic)
	}
	if c.receipts.ready.Load() {
		return nil
	}

	owner, window := c.Front.As(front.Owner), strconv.FormatInt(c.IdempotencyMs, 10)
	settings := map[string]string{"sekali.dedup.window.ms": window, "retention.ms": window, "cleanup.policy": "delete",
		"sekali.dedup.scope": "partition", "max.message.bytes": "16777216"}
	t, err := owner.Topic(c.ctx, WritesTopic)
	switch {
	case errors.Is(err, front.ErrNotFound):
		settings["segment.bytes"], settings["segment.ms"] = "134217728", "3600000"
		err = owner.EnsureTopic(c.ctx, WritesTopic, writesPartitions, settings)
	case err != nil:
	case t.Dedup.WindowMs == 0 || !t.Dedup.PerPartition: // somebody else's records, which retention must not take
		p := newProblem(front.ErrUnavailable, "%s cannot be set up: a topic of that name without message ids of scope "+
			"partition exists; copy its records elsewhere, and then delete it", WritesTopic)
		p.Retry = false
		return p
	default:
		c.liftFittedLimit()
		err = owner.EnsureTopic(c.ctx, WritesTopic, 1, settings)
	}

	if err != nil {
		return newProblem(front.ErrUnavailable, "%s cannot be set up: %v", WritesTopic, err)
	}

	c.receipts.ready.Store(true)
	return nil
}

// fittedLimits are the values of idMaxSetting that releases up to 0.5.0 gave the topic when memory was short. Nothing
// marks them as theirs, so any other value is taken for an operator's.
var fittedLimits = []string{"250000", "125000", "62500", "31250", "15625"}

// liftFittedLimit removes a limit that an earlier release has set, once no node needs it. After a failure, the first
// key that meets the limit brings it here again.
func (c *call) liftFittedLimit() {
	if !c.HasIDRuns() {
		return
	}

	owner := c.Front.As(front.Owner)
	settings, err := owner.Settings(c.ctx, WritesTopic)
	if err == nil && slices.Contains(fittedLimits, settings[idMaxSetting]) {
		err = owner.UnsetTopicSetting(c.ctx, WritesTopic, idMaxSetting)
	}
	if err != nil {
		c.Warn("the limit of keys for /v1/writes could not be lifted", "topic", WritesTopic, "err", err)
	}
}

// writeReceipt is the first step of the transaction. From then on the key is pending for all others.
func (c *call) writeReceipt(tx *front.Tx, key *requestKey) (front.Position, error) {
	receipt := front.Record{ID: key.id, Key: []byte(key.id), Headers: key.digest}
	results, err := tx.As(front.Owner).Append(c.ctx, WritesTopic, []front.Record{receipt},
		front.AppendOptions{NoWait: true})
	switch {
	case errors.Is(err, front.ErrNotFound), errors.Is(err, front.ErrDedupOff):
		c.receipts.ready.Store(false)
		err = errNoReceipts
	case errors.Is(err, front.ErrConflict):
		err = keyReused()
	case errors.Is(err, front.ErrPending):
		err = newProblem(front.ErrPending, "a request with this %s is under way; try again", keyHeader)
	case errors.Is(err, front.ErrFull) && !errors.Is(err, front.ErrStorage):
		c.receipts.ready.Store(false) // the feature level may have risen, so that the limit can be lifted
		err = newProblem(front.ErrFull, "%s has no room for another key: %v", WritesTopic, err)
	case err != nil:
	case results[0].Duplicate:
		err = knownReceipt{results[0].Position}
	default:
		return results[0].Position, nil
	}
	return front.Position{}, err
}

func (c *call) writeResponse(tx *front.Tx, key *requestKey, receipt front.Position, response []byte) error {
	_, err := tx.As(front.Owner).Append(c.ctx, WritesTopic, []front.Record{{
		Key: []byte(key.id), Value: response, Partition: &receipt.Partition,
		Headers: []front.Header{{Name: receiptHeader, Value: strconv.AppendInt(nil, receipt.Offset, 10)}},
	}}, front.AppendOptions{})
	return err
}

// storedResponse finds the response behind a known receipt. That is committed, and with it the one response that names
// it; so the read need not wait for other transactions of the partition.
func (c *call) storedResponse(key *requestKey, receipt front.Position) ([]byte, error) {
	offset := strconv.FormatInt(receipt.Offset, 10)
	for at := receipt; ; {
		page, err := c.Front.As(front.Owner).Read(c.ctx, at, front.ReadOptions{MaxBytes: 64 << 10, Uncommitted: true})
		if err != nil || len(page.Records) == 0 {
			if err == nil {
				err = errors.New("it is not in " + WritesTopic)
			}
			return nil, newProblem(front.ErrUnknownOutcome,
				"the %s is known, but its response cannot be read; repeat with the same key: %v", keyHeader, err)
		}

		for _, r := range page.Records {
			if h := r.Headers; string(r.Key) == key.id && len(h) == 1 && h[0].Name == receiptHeader &&
				string(h[0].Value) == offset {
				return r.Value, nil
			}
		}
		at = page.Next
	}
}
