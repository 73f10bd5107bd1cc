package coordapi

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/wire"
)

// TestTxnCodeTable is section 5.0 of the specification: the codes that old versions do not know.
func TestTxnCodeTable(t *testing.T) {
	for _, w := range []struct {
		key, version int16
		code         *kerr.Error
		want         int16
	}{
		{wire.KeyInitProducerID, 3, kerr.ProducerFenced, 47}, {wire.KeyInitProducerID, 4, kerr.ProducerFenced, 90},
		{wire.KeyAddPartitionsToTxn, 1, kerr.ProducerFenced, 47}, {wire.KeyAddPartitionsToTxn, 2, kerr.ProducerFenced, 90},
		{wire.KeyAddPartitionsToTxn, 4, kerr.TransactionAbortable, 120},
		{wire.KeyAddPartitionsToTxn, 5, kerr.TransactionAbortable, 120},
		{wire.KeyAddOffsetsToTxn, 3, kerr.TransactionAbortable, 48},
		{wire.KeyAddOffsetsToTxn, 4, kerr.TransactionAbortable, 120},
		{wire.KeyEndTxn, 3, kerr.TransactionAbortable, 48}, {wire.KeyEndTxn, 4, kerr.TransactionAbortable, 120},
		{wire.KeyEndTxn, 5, kerr.ConcurrentTransactions, 51},
		{wire.KeyTxnOffsetCommit, 6, kerr.ProducerFenced, 47},
		{wire.KeyTxnOffsetCommit, 3, kerr.TransactionAbortable, 48},
		{wire.KeyTxnOffsetCommit, 4, kerr.TransactionAbortable, 120},
		{wire.KeyTxnOffsetCommit, 1, kerr.CoordinatorLoadInProgress, 15},
		{wire.KeyTxnOffsetCommit, 2, kerr.CoordinatorLoadInProgress, 14},
		{wire.KeyEndTxn, 0, kerr.CoordinatorLoadInProgress, 14},
		{wire.KeyEndTxn, 0, nil, 0},
	} {
		if got := txnCode(w.key, w.version, w.code); got != w.want {
			t.Errorf("key %d version %d, %v: %d, want %d", w.key, w.version, w.code, got, w.want)
		}
	}
}
