package fsck

import (
	"slices"

	"sekali/coord"
	"sekali/engine"
	"sekali/store"
)

// twoPhaseFields is what dump shows of an id for which recover was called.
func twoPhaseFields(l *coord.Logged) (fields []field) {
	claim, last, committed := l.TwoPhase()
	if claim != 0 {
		fields = append(fields, field{"claim", claim.String()})
	}
	if !l.Prepared.Token.IsZero() {
		fields = append(fields, field{"prepared_token", l.Prepared.Token.String()},
			field{"prepared_timestamp", l.Prepared.SinceMs})
	}
	if !last.IsZero() {
		fields = append(fields, field{"last_token", last.String()}, field{"last_outcome", outcomeOf(committed)})
	}
	return fields
}

// warnOfPrepared says what damage in the transaction log means where transactions are prepared.
func (k *checker) warnOfPrepared() {
	if names, err := store.Features(k.fs, k.dir); err == nil && !slices.Contains(names, store.FeaturePrepared) {
		return
	}
	k.note("", ruleTxn, "PREPARED TRANSACTIONS: a damaged record of "+engine.TxnTopic+" may be the only one that marks a "+
		"transaction as prepared; without it the transaction is aborted, although its database may have committed",
		"after the repair, compare the last transaction of each program that prepares with its database, and send it again "+
			"if its records are missing")
}
