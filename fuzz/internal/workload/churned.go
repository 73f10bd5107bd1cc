package workload

import (
	"cmp"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// churnKeys is how many keys each writer has in a compacted topic.
const churnKeys = 20

// churned is what the clients of a Churn know of one topic.
type churned struct {
	remover
	history *history // takes the violations

	mu      sync.Mutex
	commits map[int64]bool   // the offsets whose commit was requested; true once it is acknowledged
	owed    map[string]int64 // by key, the committed offset that only the log start may take

	reads, late    int // the second came after the log start had moved on
	shown, dropped int // records, in all reads
	start          int64
	holes          int64 // the most that one read has met
	onlyInBucket   bool  // a read has begun at a local start above the log start
}

func newChurned(r remover, h *history) *churned {
	return &churned{remover: r, history: h, commits: map[int64]bool{}, owed: map[string]int64{}}
}

// record makes the nth record of a writer.
func (t *churned) record(writer string, n int) *kgo.Record {
	key := n
	if t.compacted {
		key %= churnKeys
	}
	return &kgo.Record{Topic: t.topic, Key: fmt.Append(nil, writer, "/", key), Value: fmt.Appendf(nil, "%0100d", n)}
}

// committing comes before the request to commit, from which on the record may be shown, and may supersede another.
func (t *churned) committing(r *kgo.Record) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.commits[r.Offset] = false
	delete(t.owed, string(r.Key))
}

func (t *churned) committed(r *kgo.Record) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.commits[r.Offset] = true
	t.owed[string(r.Key)] = r.Offset
}

func (t *churned) overtaken() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.late++
}

// judge decodes a response as a read_committed consumer does, and also with all that such a consumer leaves out.
func (t *churned) judge(from int64, fetched *kmsg.FetchResponseTopicPartition) {
	opts := kgo.ProcessFetchPartitionOpts{Offset: from, Topic: t.topic, IsolationLevel: kgo.ReadCommitted()}
	consumed, next := kgo.ProcessFetchPartition(opts, fetched, kgo.DefaultDecompressor(), nil)

	opts.IsolationLevel, opts.KeepControlRecords = kgo.ReadUncommitted(), true
	sent, _ := kgo.ProcessFetchPartition(opts, fetched, kgo.DefaultDecompressor(), nil)
	if err := cmp.Or(consumed.Err, sent.Err); err != nil {
		t.history.report(ErrChanged, "%s cannot be decoded from offset %d: %v", t.topic, from, err)
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.reads++
	t.shown += len(consumed.Records)
	t.start = max(t.start, from)
	t.onlyInBucket = t.onlyInBucket || from > fetched.LogStartOffset
	t.holes = max(t.holes, next-from-int64(len(sent.Records)))

	shown := map[int64]bool{}
	for _, r := range consumed.Records {
		shown[r.Offset] = true
		if _, requested := t.commits[r.Offset]; !requested {
			t.history.report(ErrTorn, "%v is shown, and is aborted or open", placeOf(r))
		}
	}

	for _, r := range sent.Records {
		if shown[r.Offset] || r.Attrs.IsControl() {
			continue
		}
		t.dropped++
		if t.commits[r.Offset] {
			t.history.report(ErrLost, "%v is committed, and is listed as aborted", placeOf(r))
		}
	}

	for key, offset := range t.owed {
		switch {
		case offset < min(from, fetched.LogStartOffset):
			delete(t.owed, key)
		case from <= offset && offset < next && !shown[offset]:
			t.history.report(ErrLost, "a read of %s from %d to %d lacks the committed offset %d", t.topic, from, next, offset)
		}
	}
}

func (t *churned) raced() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.shown == 0 || t.dropped == 0:
		return fmt.Errorf("%s has shown %d committed records and %d aborted ones", t.topic, t.shown, t.dropped)
	case t.compacted && t.holes == 0:
		return fmt.Errorf("nothing of %s was compacted", t.topic)
	case t.tiered && !t.onlyInBucket:
		return fmt.Errorf("nothing of %s has moved to the bucket", t.topic)
	case t.start == 0 && t.settings["cleanup.policy"] != "compact":
		return fmt.Errorf("nothing of %s was deleted", t.topic)
	}
	return nil
}

func (t *churned) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return fmt.Sprintf("%s: %d offsets deleted, and up to %d compacted above them; "+
		"%d reads showed %d records and dropped %d; the log start overtook %d more",
		t.topic, t.start, t.holes, t.reads, t.shown, t.dropped, t.late)
}
