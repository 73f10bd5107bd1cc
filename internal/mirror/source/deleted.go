package source

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/mirror/cut"
)

// resumeLevel is the feature level from which every node lets a consumer skip deleted offsets that had no record.
const resumeLevel = 8

// TellsLosses reports whether the source knows which of a topic's deleted offsets had records.
func (m *Metadata) TellsLosses(topic string) bool { return m.Topics[topic].level >= resumeLevel }

// LostBelow divides the deleted offsets [from, start). A consumer below the result has missed a record, and one at or
// above it has not.
//
// A source that cannot tell rejects every such consumer, so it is not asked, and the result is from. Otherwise one that
// stands before a deleted marker would reset on the target, and might skip records there.
func (f *Fetcher) LostBelow(ctx context.Context, m *Metadata, p cut.Partition, from, start int64) (int64, error) {
	if !m.TellsLosses(p.Topic) {
		return from, nil
	}

	// The result is mostly at the start or just below it, so the search goes down from there in doubling steps.
	low, high := from, start
	for low < high {
		at := max(high-1-(start-high), low+(high-low)/2)
		resumes, err := f.resumesFrom(ctx, m, Want{p, at})
		switch {
		case err != nil:
			return from, about(p, err)
		case resumes:
			high = at
		default:
			low = at + 1
		}
	}
	return low, nil
}

// resumesFrom reports whether the leader serves a consumer at a deleted offset. It reads committed records, since
// sekali lets its own clients skip nothing otherwise.
func (f *Fetcher) resumesFrom(ctx context.Context, m *Metadata, w Want) (bool, error) {
	req, _ := f.fetchRequest(m, []Want{w}, Limits{Bytes: 1, PartitionBytes: 1}, readCommitted)
	resp, err := f.sendFetch(ctx, m.Leader(w.Partition).Node, req)
	if err != nil {
		return false, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return false, errOmitted
	}

	code := resp.Topics[0].Partitions[0].ErrorCode
	if code == kerr.OffsetOutOfRange.Code {
		return false, nil
	}
	return code == 0, topicError(w.Topic, code)
}
