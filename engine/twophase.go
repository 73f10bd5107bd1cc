package engine

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/twophase"
	"sekali/store"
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

// useTwoPhase lists the feature if the calls are served.
func (e *Engine) useTwoPhase() error {
	if !e.c.Txns.TwoPhase {
		return nil
	}
	return e.st.UseFeature(store.FeaturePrepared)
}
