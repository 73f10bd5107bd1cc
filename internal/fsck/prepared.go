package fsck

import (
	"slices"

	"sekali/coord"
	"sekali/internal/feature"
	"sekali/internal/storage/store"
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

// prepares reports whether the directory may hold prepared transactions.
func (k *checker) prepares() bool {
	names, err := store.Features(k.fs, k.dir)
	return err != nil || slices.Contains(names, feature.Prepared)
}
