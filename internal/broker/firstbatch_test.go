package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/storage/store"
)

func TestRejectedFirstBatchHoldsBackTheNextInAReopenedLog(t *testing.T) {
	bothWays(t, func(t *testing.T, way flushWay) {
		n := startNode(t, way.config)
		conn := n.node.dial()
		n.dial().makeTopic("t", 1)
		acknowledged(t, conn, idempotent(9, 0, 1), 0)
		for sequence := range int32(2) {
			mend := failFlush(n.fs, "/data/t-0/*", 1)
			other := idempotent(int64(10+sequence), 0, 1)
			wantError(t, "failed flush", produced(t, conn, other).ErrorCode, kerr.KafkaStorageError)
			wantError(t, "offline", produced(t, conn, idempotent(7, sequence, 1)).ErrorCode, kerr.KafkaStorageError)
			mend()
			if err := n.store.Reopen(store.TP{Topic: "t"}); err != nil {
				t.Fatal(err)
			}
			next := idempotent(7, sequence+1, 1)
			wantError(t, "reopened", produced(t, conn, next).ErrorCode, kerr.OutOfOrderSequenceNumber)
		}
		end := high(t, conn, "t")
		for sequence := range int32(3) {
			acknowledged(t, conn, idempotent(7, sequence, 1), end+int64(sequence))
		}
	})
}

func TestFirstBatchForAMissingTopicHoldsBackTheNext(t *testing.T) {
	n := startNode(t)
	conn := n.node.dial()
	wantError(t, "no topic", produced(t, conn, idempotent(7, 0, 1)).ErrorCode, kerr.UnknownTopicOrPartition)
	n.dial().makeTopic("t", 1)
	acknowledged(t, conn, idempotent(9, 0, 1), 0)
	wantError(t, "second batch", produced(t, conn, idempotent(7, 1, 1)).ErrorCode, kerr.OutOfOrderSequenceNumber)
	acknowledged(t, conn, idempotent(7, 0, 1), 1)
}
