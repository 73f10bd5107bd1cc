package trio

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"sekali/index"
	"sekali/internal/cluster"
	"sekali/internal/engine"
	"sekali/internal/node"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/storetest"
)

const (
	denseTopic     = "dense"
	compactedTopic = "compacted"
)

// place is a partition by name, whichever topic bears that.
type place struct {
	topic     string
	partition int32
}

var (
	offsetsPlace   = place{engine.OffsetsTopic, 0}
	txnPlace       = place{engine.TxnTopic, 0}
	compactedPlace = place{compactedTopic, 0}
	userPlaces     = []place{{denseTopic, 0}, {denseTopic, 1}, compactedPlace}
	places         = append([]place{offsetsPlace, txnPlace}, userPlaces...)
)

func (p place) String() string { return fmt.Sprint(p.topic, "-", p.partition) }

func (p place) internal() bool { return p == offsetsPlace || p == txnPlace }

// in returns the partition as a view has it, or nil.
func (p place) in(v *cluster.View) *cluster.Partition {
	if t := v.Topic(p.topic); t != nil {
		return v.Partition(cluster.TP{Topic: t.ID, Partition: p.partition})
	}
	return nil
}

func storeTP(tp cluster.TP) store.TP { return store.TP{ID: tp.Topic, Partition: tp.Partition} }

// startPlain starts idempotent producers and readers of every partition, and a client that meddles.
func startPlain(w *world) func() {
	for _, at := range userPlaces {
		w.client(func() { w.produce(at) })
		w.client(func() { w.read(at) })
	}
	w.client(func() { w.produce(userPlaces[w.script.seed%uint64(len(userPlaces))]) })
	w.client(w.meddle)
	return nil
}

func (w *world) anyProcess() *process { return pick(w.rand, w.machines...).current() }

// route asks any node for the leader of a partition. The response may be stale; nil: there is none.
func (w *world) route(tp cluster.TP) (p *process) {
	w.anyProcess().call(func(n *node.Node) {
		if key := n.View().Partition(tp); key != nil && key.Leader != cluster.NoNode {
			p = w.machine(key.Leader).current()
		}
	})
	return p
}

// reader is a consumer of one partition.
type reader struct {
	tp       cluster.TP
	isolated bool  // read_committed
	epoch    int32 // it does not read from the leader of an earlier one
	position int64
	latest   int64 // the highest end that a leader has reported
}

// read consumes until the faults end. Now and then it starts over.
func (w *world) read(at place) {
	var r reader
	for w.sleep(upTo(w.rand, 2*w.script.pace)) && !w.healing.Load() {
		key := at.in(w.truth())
		if key == nil {
			continue
		}
		if key.TP != r.tp {
			r = reader{tp: key.TP, isolated: w.rand.IntN(2) == 0}
		} else if w.rand.IntN(10) == 0 {
			r.position = 0
		}
		if p := w.route(r.tp); p != nil {
			p.call(func(n *node.Node) { r.fetch(p, n) })
		}
	}
}

func (r *reader) fetch(p *process, n *node.Node) {
	w, l := p.w, n.Replicas().Leader(r.tp)
	if l == nil || l.Epoch < r.epoch {
		return
	}
	settled := l.Settled()
	got, err := readLog(l.Log, r.position, r.isolated)
	if role := l.Log.Role(); p.dead() || !role.Leader || role.Epoch != l.Epoch {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	h := w.histories[r.tp]
	switch {
	case h.excuses(err):
		return
	case err != nil:
		w.failf("%v: a reader at %d fails on node %d in epoch %d: %v", h.place, r.position, p.id, l.Epoch, err)
	case settled && got.high < r.latest:
		w.failf("%v: the end goes back from %d to %d on node %d in epoch %d", h.place, r.latest, got.high, p.id, l.Epoch)
	}
	h.admit(got, fmt.Sprint("a reader of node ", p.id))
	w.add(recordsRead, int64(len(got.records)))
	r.epoch, r.position = l.Epoch, max(r.position, got.high)
	if !r.isolated || got.high > got.from { // a log start that no follower has yet may have pushed the stable offset
		r.latest = max(r.latest, got.high)
	}
}

// meddle sends batches with acks=0, and deletes records, until the faults end.
func (w *world) meddle() {
	for w.sleep(upTo(w.rand, w.script.pace)) && !w.healing.Load() {
		at := pick(w.rand, userPlaces...)
		key := at.in(w.truth())
		if key == nil {
			continue
		}
		switch p := w.route(key.TP); {
		case p == nil:
		case at.topic == denseTopic && w.rand.IntN(3) == 0:
			w.deleteRecords(p, key.TP)
		default:
			w.produceWithoutAck(p, key.TP)
		}
	}
}

func (w *world) deleteRecords(p *process, tp cluster.TP) {
	w.mu.Lock()
	h := w.histories[tp]
	before := pick(w.rand, h.judged, w.rand.Int64N(h.judged+1))
	h.deletable = max(h.deletable, before)
	w.mu.Unlock()
	done := make(chan error, 1)
	p.call(func(n *node.Node) {
		log, epoch, code := n.Leader(storeTP(tp), -1)
		if code != nil || log.DeleteBefore(before) != nil || log.Offsets().Start < before {
			respond(p, done, errRetry)
			return
		}
		w.trace.printf("%v: node %d deletes below %d", h.place, p.id, before)
		n.Replicas().AfterStart(tp, epoch, before, func(err error) { respond(p, done, err) })
	})
	if err, ok := await(p, done); ok && err == nil {
		w.count(deletions)
		w.mu.Lock()
		defer w.mu.Unlock()
		h.deleted = max(h.deleted, before)
	}
}

// administer creates the topics that are missing, and deletes those that are doomed.
func (w *world) administer() {
	for w.sleep(10 * ms) {
		missing := w.missingTopic()
		if missing != "" {
			w.anyProcess().call(func(n *node.Node) { w.create(n, missing) })
			if w.missingTopic() == missing {
				w.sleep(100 * ms)
			}
			continue
		}
		select {
		case name := <-w.doomed:
			if t := w.truth().Topic(name); t != nil && !w.healing.Load() {
				w.clients.Add(1)
				w.anyProcess().call(func(n *node.Node) {
					w.trace.printf("deletion of %s: %v", name, storetest.BeginDelete(n.Store(), t.ID))
				})
				w.clients.Add(-1)
			}
		case <-w.altered:
		case <-w.ctx.Done():
		}
	}
}

func (w *world) missingTopic() string {
	for _, at := range w.script.places {
		if w.truth().Topic(at.topic) == nil {
			return at.topic
		}
	}
	return ""
}

func (w *world) create(n *node.Node, name string) {
	t := store.NewTopic{Name: name, Partitions: 2}
	settings := map[string]string{"internal.segment.bytes": strconv.Itoa(w.script.segmentBytes), "retention.ms": "-1"}
	switch name {
	case engine.OffsetsTopic, engine.TxnTopic: // the engine would give them large segments
		t.Partitions, t.Internal, settings["cleanup.policy"] = 1, true, "compact"
	case idTopic:
		maps.Copy(settings, w.ids.Settings())
		settings["internal.segment.bytes"] = "1024"
	case compactedTopic:
		t.Partitions = 1
		settings["cleanup.policy"], settings["min.cleanable.dirty.ratio"] = "compact", "0.01"
		settings["delete.retention.ms"] = "500"
	}
	var err error
	if t.Config, err = store.ParseTopic(settings, store.TopicConfig{}); err != nil {
		w.failf("the settings of %s: %v", name, err)
		return
	}
	_, err = n.Store().CreateTopics(t)
	w.trace.printf("creation of %s: %v", name, err)
}

// extract is what a log holds from one offset up to its high watermark or, if isolated, its stable offset.
type extract struct {
	from, high int64
	isolated   bool
	decided    int64 // the high watermark: compaction has known the markers below it
	aborted    []index.AbortedTxn
	records    []record
	raw        []byte
}

// readLog reads from an offset, or from the log start if that is higher.
func readLog(l *plog.Log, from int64, isolated bool) (extract, error) {
	var f plog.Fetch
	defer f.Release()
	for {
		from = max(from, l.Offsets().Start)
		err := l.Read(plog.ReadIn{From: from, BytesMax: 1 << 30, AtLeast1: true, Committed: isolated}, &f)
		if errors.Is(err, plog.ErrRange) && from < f.Start {
			continue
		}
		x := extract{from: from, high: f.High, decided: f.High, isolated: isolated}
		if isolated {
			x.high, x.aborted = f.Stable, slices.Clone(f.Aborted)
		}
		x.raw = slices.Concat(f.Parts...)
		if err == nil && f.More {
			err = errEndsEarly
		}
		if err == nil {
			x.records, err = decode(x.raw, from)
		}
		return x, err
	}
}
