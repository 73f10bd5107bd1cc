package node

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"strconv"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/kept"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/meta"
)

const (
	endsEvery = 10 * time.Second // for each endsStep partitions, which bounds the traffic to etcd
	endsStep  = 1000
)

// soleEnds notices what the only in-sync copy of a partition has lost while its node was down, as with a disk that
// went back to a snapshot. No other replica can show that, so the node leaves the ends of such logs in the metadata.
type soleEnds struct {
	n         *Node
	directory string

	unopened sync.Map // by cluster.TP, the ends that sole copies had, until their logs open

	mu       sync.Mutex
	recorded map[string]int64
}

// endsRecord is the value under cluster.EndsPrefix.
type endsRecord struct {
	Directory string           `json:"directory"`
	Ends      map[string]int64 `json:"ends"` // high watermarks, by topic id in hex and partition
}

func (e *soleEnds) key() string { return cluster.EndsPrefix + strconv.Itoa(int(e.n.member.NodeID)) }

func endName(tp cluster.TP) string { return fmt.Sprintf("%x/%d", tp.Topic, tp.Partition) }

func (e *soleEnds) sole(p *cluster.Partition) bool {
	return len(p.ISR) == 1 && p.ISR[0] == e.n.member.NodeID
}

// logs yields the partitions whose ISR is this node alone, each with its log if that is open.
func (e *soleEnds) logs(yield func(cluster.TP, *plog.Log) bool) {
	for p := range e.n.View().Partitions() {
		if !e.sole(p) {
			continue
		}

		log, err := e.n.store.Partition(store.TP{ID: p.TP.Topic, Partition: p.TP.Partition})
		if err != nil {
			log = nil
		}
		if !yield(p.TP, log) {
			return
		}
	}
}

// compare holds each log against the record, its receipt and its tier. It comes before the logs can grow again.
func (e *soleEnds) compare() {
	n, v := e.n, e.n.View()
	var r endsRecord
	if it, ok := v.State().Get(e.key()); ok && json.Unmarshal(it.Value, &r) == nil && r.Directory == e.directory {
		e.recorded = r.Ends
	}

	for tp, log := range e.logs {
		if had := max(e.recorded[endName(tp)], n.member.book.End(tp)); log == nil {
			e.unopened.Store(tp, had)
		} else {
			e.compareLog(tp, log, had)
		}
	}
}

// compareLate is compare for a log that was not open at the start. It too must come before the log can grow.
func (e *soleEnds) compareLate(tp cluster.TP) {
	log, err := e.n.store.Partition(store.TP{ID: tp.Topic, Partition: tp.Partition})
	if err != nil {
		return
	}

	value, _ := e.unopened.LoadAndDelete(tp)
	if had, ok := value.(int64); ok {
		e.compareLog(tp, log, had)
		e.n.listStrays(&e.n.member.strays) // the note of a loss is a finding only once it is listed
	}
}

// compareLog reports a loss if a sole copy ends below the offset that it had reached, or below the end of its tier.
func (e *soleEnds) compareLog(tp cluster.TP, log *plog.Log, had int64) {
	v := e.n.View()
	end, tierEnd := log.Offsets().End, plog.Tiered(log).Mark().End
	p, topic := v.Partition(tp), v.TopicByID(tp.Topic)
	if p == nil || topic == nil || !e.sole(p) {
		return // it was deleted, or follows another copy
	}
	if p.Unclean() && end < tierEnd {
		return // it was elected as a stale replica
	}

	had = max(had, tierEnd)
	if had > end {
		e.report(fmt.Sprint(topic.Name, "-", tp.Partition), max(end, tierEnd), had)
	}
}

// report logs the loss of [first, next) and notes it on the disk. If that fails, the finding lasts until a restart.
func (e *soleEnds) report(partition string, first, next int64) {
	c := e.n.cfg.Store
	f := lossFinding(kept.Records{Partition: partition, First: first, Last: next - 1}, "a restart ends this finding")
	e.n.log.Error("data loss: "+f.Text, "partition", partition)
	if _, err := kept.NoteLoss(c.FS, path.Join(c.Dir, partition), first, next); err != nil {
		e.n.Watchers.Add(func() []status.Finding { return []status.Finding{f} })
	}
}

func lossFinding(r kept.Records, ending string) status.Finding {
	lost := fmt.Sprintf("offsets %d to %d, and any later ones", r.First, r.Last)
	if r.Last < r.First {
		lost = fmt.Sprintf("whatever it had from offset %d on", r.First)
	}
	return status.Finding{Kind: status.KindRolledBack, Partition: r.Partition,
		Text: "the only in-sync copy is older than it was before a start of its node, and has lost " + lost +
			"; new records take those offsets",
		Help: "if the disk was restored, the former one has the records: send them again, and check the offsets of the " +
			"partition's groups; " + ending}
}

// follow keeps the record current until Drain.
func (e *soleEnds) follow() {
	for wait := endsEvery; clock.SleepUnless(e.n.clk, wait, e.n.draining); {
		ctx, cancel := context.WithCancel(context.Background())
		go func() {
			select {
			case <-e.n.draining:
				cancel()
			case <-ctx.Done():
			}
		}()
		wait = endsEvery * time.Duration(1+e.record(ctx)/endsStep)
		cancel()
	}
}

// record stores the ends if they have changed, and returns their number. After a failure the next call tries again.
func (e *soleEnds) record(ctx context.Context) int {
	e.mu.Lock()
	defer e.mu.Unlock()

	r := endsRecord{e.directory, map[string]int64{}}
	for tp, log := range e.logs {
		high := e.recorded[endName(tp)] // a closed log keeps its entry, to be compared when it opens
		if log != nil {
			e.compareLate(tp) // it may have opened while the node joined
			high = log.Offsets().High
		}
		if high > 0 {
			r.Ends[endName(tp)] = high
		}
	}

	// The metadata of a cluster of one would go back with the same disk.
	if len(e.n.View().Nodes()) > 1 && !maps.Equal(r.Ends, e.recorded) {
		value, _ := json.Marshal(r) // numbers and strings only
		if _, err := e.n.cfg.Meta.Txn(ctx, nil, []meta.Op{{Key: e.key(), Value: value}}); err == nil {
			e.recorded = r.Ends
		}
	}
	return len(r.Ends)
}
