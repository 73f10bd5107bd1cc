package broker

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"
)

// A batch rots after it was verified, and a worker that fails at its checksum fetches it once a second.
func TestTheThirdFetchFindsDamageWhileOthersRead(t *testing.T) {
	// Each reads from the offset that it returns, after every write.
	readers := map[string][]func(end int64) int64{
		"a consumer at the end": {func(end int64) int64 { return end - 1 }},
		"several consumers, some behind": {
			func(end int64) int64 { return end - 1 }, func(end int64) int64 { return end - 1 },
			func(end int64) int64 { return end - 1 }, func(end int64) int64 { return end - 5 },
			func(end int64) int64 { return end / 2 },
		},
		"looks at one batch": {func(int64) int64 { return 9 }},
	}

	for name, others := range readers {
		runInBubble(t, name, func(t *testing.T) {
			r := &rotten{disk: vfs.NewMem()}
			r.start(t)
			r.topic("t", 1, nil)
			conn, end := r.dial(), int64(10)
			for range end {
				put(t, conn, "t", 1, 500)
			}
			r.flip(0)

			var codes []int16
			for range 3 {
				for range 20 {
					put(t, conn, "t", 1, 10)
					end++
					for _, from := range others {
						fetched(t, conn, rawclient.Fetch(12, "t", 0, from(end)))
					}
					time.Sleep(50 * time.Millisecond)
				}
				codes = append(codes, fetched(t, r.dial(), rawclient.Fetch(12, "t", 0, 0)).ErrorCode)
			}

			if codes[0] != 0 || codes[2] != kerr.KafkaStorageError.Code || len(r.openFindings()) != 1 {
				t.Errorf("the fetches have the codes %v, and the findings are %+v", codes, r.openFindings())
			}
		})
	}
}

// These clients do not verify checksums, and would hand the changed record to their program.
func TestAClientThatTrustsBatchesGetsNoDamagedOne(t *testing.T) {
	for software, version := range map[string]int16{
		"librdkafka": 12, "confluent-kafka-python": 12, "kafkajs": 11, "a-name-of-its-own": 12,
	} {
		runInBubble(t, software, func(t *testing.T) {
			r := &rotten{disk: vfs.NewMem()}
			r.start(t)
			r.topic("t", 1, nil)
			put(t, r.dial(), "t", 1, 500)
			time.Sleep(5 * time.Minute)
			r.flip(0)

			got := fetched(t, r.dialSoftware(software), rawclient.Fetch(version, "t", 0, 0))
			if got.ErrorCode != kerr.KafkaStorageError.Code || len(got.RecordBatches) > 0 {
				t.Errorf("the fetch has the code %d and %d bytes", got.ErrorCode, len(got.RecordBatches))
			}
		})
	}
}
