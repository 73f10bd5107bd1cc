package api

import (
	"errors"

	"sekali/internal/front"
)

// storeOnce stores a request that has an Idempotency-Key. An earlier attempt may have been stored verbatim, which
// gives other content and other partitions; then the request is completed in that spelling.
//
// Record 0 tells which it was: nothing is stored before it, and its digest differs between the spellings.
func (w *proxyWrite) storeOnce() error {
	var err error
	w.ambiguous, err = w.records.ambiguous()
	if err != nil {
		return err
	}
	if !w.ambiguous {
		return w.storeAs(normalized)
	}

	t, err := w.as.Topic(w.ctx, w.topic)
	if err != nil {
		return err
	}
	if t.Dedup.PerPartition {
		// Two attempts in different spellings need not meet in one table of ids, so no conflict would tell.
		return w.storeAs(verbatim)
	}

	failure := w.storeAs(normalized)
	mayBeVerbatim := errors.Is(failure, front.ErrConflict) || errors.Is(failure, front.ErrTooLarge)
	if w.stored > 0 || !mayBeVerbatim {
		return failure
	}

	if begun, err := w.begunAs(verbatim); err != nil {
		return err
	} else if !begun {
		return failure
	}
	return w.storeAs(verbatim)
}

// begunAs reports whether record 0 is stored in a spelling.
func (w *proxyWrite) begunAs(s spelling) (bool, error) {
	first := w.prepare(w.records.first, s)
	w.keyAs(s).mark(&first, 0)
	return w.as.Holds(w.ctx, w.topic, first)
}

// keyAs returns the request's key, if it has one, with the digest of a spelling.
func (w *proxyWrite) keyAs(s spelling) *requestKey {
	if !w.ambiguous || s == verbatim {
		return w.once
	}
	digest := w.once.digest[0]
	digest.Value = []byte(hashPair("normalized", digest.Value))
	return &requestKey{w.once.id, []front.Header{digest}}
}
