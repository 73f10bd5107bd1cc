package engine

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/coord"
	"sekali/internal/feature"
	"sekali/internal/storage/store"
	"sekali/internal/twophase"
)

// TwoPhase performs recover, prepare or complete, as coord.Coordinator.TwoPhase does. The first recover lists the
// feature in the data directory before anything is logged, so no program that would time a prepared transaction out
// opens it.
func (e *Engine) TwoPhase(txnID string, call twophase.Call, done func(twophase.Result, *kerr.Error)) {
	if call == (twophase.Call{Op: twophase.Recover}) && txnID != "" {
		if err := e.useTwoPhase(); err != nil {
			e.c.Fault("list prepared transactions among the directory's features", err)
			done(twophase.Result{Reason: "the broker cannot write to its data directory"}, kerr.CoordinatorNotAvailable)
			return
		}
	}
	e.txns.TwoPhase(txnID, call, done)
}

// Inherit is coord.Coordinator.Inherit, and waits for it. It lists the feature as the first recover does.
func (e *Engine) Inherit(in coord.Inheritance) *kerr.Error {
	if err := e.st.UseFeature(feature.Prepared); err != nil {
		e.c.Fault("list prepared transactions among the directory's features", err)
		return kerr.CoordinatorNotAvailable
	}

	done := make(chan *kerr.Error, 1)
	e.txns.Inherit(in, func(code *kerr.Error) { done <- code })
	return <-done
}

// useTwoPhase lists the feature if the calls are served.
func (e *Engine) useTwoPhase() error {
	if !e.c.Txns.TwoPhase {
		return nil
	}
	return e.st.UseFeature(feature.Prepared)
}

// CheckNotPrepared is asked before an administrator's marker is written. It returns INVALID_TXN_STATE if the marker
// could tear a transaction that is or may become prepared, and COORDINATOR_NOT_AVAILABLE while that cannot be known. It
// waits for every coordinator, unless the directory does not use the feature.
func (e *Engine) CheckNotPrepared(pid int64, epoch int16) *kerr.Error {
	log := e.st.Catalog().ByName[TxnTopic]
	names, err := store.Features(e.c.FS, e.st.Dir())
	unused := err == nil && !slices.Contains(names, feature.Prepared)
	if log == nil || unused {
		return nil
	}

	register := e.txns.Register
	if e.cluster != nil {
		register = func(in coord.Part, check coord.Check, done func(coord.Registration)) {
			done(e.cluster.ask(in, check))
		}
	}

	verdict := make(chan *kerr.Error, 1)
	for shard := range log.Partitions {
		// Requests are routed by the hash of their id, and that of one character is its code.
		in := coord.Part{TxnID: string(rune(len(log.Partitions) + shard)), PID: pid, Epoch: epoch}
		register(in, coord.CheckNotPrepared, func(out coord.Registration) { verdict <- out.Err })
		if code := <-verdict; code == kerr.InvalidTxnState {
			return code
		} else if code != nil {
			return kerr.CoordinatorNotAvailable
		}
	}
	return nil
}
