package notice

import (
	"hash/maphash"
	"sync/atomic"
	"time"
)

const (
	samplerSlots = 1024

	// Each sample is paid for with a pause, and a subject may owe pauses up to its credit. So its first requests are
	// all examined, which is what somebody who tries a client by hand needs.
	credit     = 30 * time.Second
	pauseLeast = 5 * time.Second
	// A batch costs a further second for each so many bytes.
	sampledBytesPerSecond = 16 << 10
)

var seed = maphash.MakeSeed()

// sampler picks the requests that are worth a closer look. A slot holds the time at which its pauses end. Subjects
// with the same hash share a slot, which bounds the work of the whole node however many there are.
type sampler [samplerSlots]atomic.Int64

// take reports whether a sample is due, and pays for it. Saying no takes no lock and writes nothing.
func (s *sampler) take(hash uint64, now, pause time.Duration) bool {
	slot := &s[hash%samplerSlots]
	ends := time.Duration(slot.Load())
	if ends >= now+credit {
		return false
	}
	return slot.CompareAndSwap(int64(ends), int64(max(ends, now)+pause))
}

// SampleBatch reports whether a client's batch should go to CheckHeaders. now is a recent reading of the clock's Mono,
// which the produce path has at hand.
func (b *Board) SampleBatch(clientID, topic string, bytes int, now time.Duration) bool {
	hash := 31*maphash.String(seed, clientID) + maphash.String(seed, topic)
	return b.batches.take(hash, now, pauseLeast+time.Duration(bytes/sampledBytesPerSecond)*time.Second)
}

// SampleFetch reports whether a notice about a client's fetch from a topic is due. A reader that catches up may give
// cause for one with every fetch.
func (b *Board) SampleFetch(clientID, topic string, now time.Duration) bool {
	return b.fetches.take(31*maphash.String(seed, clientID)+maphash.String(seed, topic), now, pauseLeast)
}

// SampleCommit reports whether a commit for a group should be examined.
func (b *Board) SampleCommit(group string) bool {
	return b.commits.take(maphash.String(seed, group), b.clk.Mono(), pauseLeast)
}
