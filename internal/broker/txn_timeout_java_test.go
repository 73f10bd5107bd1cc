package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// After the code of a fence, Spring Kafka skips the transaction's input. After any other, Kafka Streams ends.
func TestAJavaProducerIsToldATimeoutApartFromAFence(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTxnTrio(t, nil)
		x := c.producer(txnProtocols[0], "slow")
		x.shortenTimeout()
		x.write("late", "t2")
		eventually(t, "the timeout", func() bool {
			return describeTxn(t, x.coordinator().dial(), x.id).State == "CompleteAbort"
		})

		wantCode := func(software, clientID string, want *kerr.Error) {
			t.Helper()
			conn := x.coordinator().dialSoftware(software)
			conn.ID = clientID

			raw := rawProducer{t: t, c: conn, id: x.id, pid: x.pid, epoch: x.epoch}
			for request, code := range map[string]int16{
				"AddPartitionsToTxn": raw.add(3, "t1")[0],
				"AddOffsetsToTxn": call[*kmsg.AddOffsetsToTxnResponse](t, conn, &kmsg.AddOffsetsToTxnRequest{Version: 3,
					TransactionalID: x.id, ProducerID: x.pid, ProducerEpoch: x.epoch, Group: "g"}).ErrorCode,
				"the commit": call[*kmsg.EndTxnResponse](t, conn, x.endRequest(true)).ErrorCode,
				"the abort":  call[*kmsg.EndTxnResponse](t, conn, x.endRequest(false)).ErrorCode,
			} {
				if code != want.Code {
					t.Errorf("%s of %s as %s: code %d, want %v", request, software, clientID, code, want)
				}
			}
		}

		wantCode("apache-kafka-java", "producer-slow", kerr.InvalidTxnState)
		wantCode("apache-kafka-java", "app-StreamThread-1-producer", kerr.ProducerFenced)
		wantCode("kgo", "kgo", kerr.ProducerFenced)

		c.producer(txnProtocols[0], x.id)
		wantCode("apache-kafka-java", "producer-slow", kerr.ProducerFenced)
	})
}
