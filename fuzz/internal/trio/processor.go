package trio

import (
	"fmt"

	"sekali/internal/cluster"
	"sekali/internal/group"
	"sekali/internal/node"

	"github.com/twmb/franz-go/pkg/kerr"
)

var (
	inputPlace     = userPlaces[0]
	outputPlaces   = userPlaces[1:]
	processorGroup = group.Member{Group: "processor", Generation: -1}
)

// processor is a read-process-write loop: each transaction writes the output of a range of the input, and commits the
// range's end as the group's offset. The ranges of the committed transactions must follow each other.
type processor struct {
	w     *world
	input reader
	at    int64 // where the next range begins; -1: the group's offset is to be fetched

	// world.mu guards the rest.
	ranges  map[string]inputRange // by transaction, whose name is the metadata of its offset
	taken   map[inputStart]*transaction
	reached map[cluster.TP]int64 // the end of the last range that is known to be committed
}

type inputStart struct {
	tp   cluster.TP
	from int64
}

type inputRange struct {
	inputStart
	to  int64
	txn *transaction
}

func startProcessor(w *world) func() {
	c := &processor{w: w, at: -1, ranges: map[string]inputRange{}, taken: map[inputStart]*transaction{},
		reached: map[cluster.TP]int64{}}
	w.client(c.run)
	return func() {
		if reached := c.reached[c.input.tp]; c.at >= 0 && c.at != reached {
			w.failf("the processor's last offset is %d, but its output is committed up to %d", c.at, reached)
		}
	}
}

// run ends with a new instance, whose InitProducerId has ended all transactions, and the offset that it finds.
func (c *processor) run() {
	w := c.w
	var s *session
	for w.sleep(upTo(w.rand, w.script.txnPace)) && !w.healing.Load() {
		if s == nil {
			s, c.at = w.openSession("processor"), -1
		}
		if c.locate(); s != nil && c.at >= 0 {
			s = c.process(s)
		}
	}
	c.at = -1
	if w.openSession("processor") != nil {
		c.locate()
	}
}

// locate fetches the group's offset if that is due. It leaves none if the input's topic is gone.
func (c *processor) locate() {
	w := c.w
	key := inputPlace.in(w.truth())
	if key == nil {
		c.at = -1
		return
	}
	if key.TP != c.input.tp {
		c.input, c.at = reader{tp: key.TP, isolated: true}, -1
	}
	if c.at < 0 {
		_ = w.retry(func() (code *kerr.Error) {
			c.at, code = c.fetch(c.input.tp)
			return code
		})
	}
}

// fetch is OffsetFetch for stable offsets. It returns -1 with an error, or if the topic is gone.
func (c *processor) fetch(tp cluster.TP) (int64, *kerr.Error) {
	w := c.w
	w.mu.Lock()
	floor := c.reached[tp]
	w.mu.Unlock()
	p := w.route(offsetsPlace.in(w.truth()).TP)
	got, _ := request(p, func(n *node.Node, reply func(map[group.TP]group.Fetched)) {
		in := group.FetchIn{Member: processorGroup, TPs: []group.TP{{Topic: inputPlace.topic}}, StableOnly: true}
		n.Engine().Groups().Fetch(in, func(got map[group.TP]group.Fetched, _ *kerr.Error) { reply(got) })
	})
	if w.truth().Partition(tp) == nil {
		return -1, nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, f := range got {
		if f.Unstable {
			w.count(unstableOffsets)
			break
		}
		at := max(f.Offset.Offset, 0)
		switch r := c.ranges[f.Metadata]; {
		case f.Offset.Offset >= 0 && (r.tp != tp || r.to != at):
			w.failf("node %d returns the processor's offset %d, which was not sent for this topic", p.id, at)
		case at < floor:
			w.failf("node %d returns the processor's offset %d, but its output is committed up to %d", p.id, at, floor)
		case f.Offset.Offset >= 0:
			w.decide(r.txn, committed, func() string { return fmt.Sprint("the offset fetched from node ", p.id) })
		}
		return at, nil
	}
	return -1, errNoResponse
}

// process runs one transaction if there is input, and returns the session for the next one, or nil.
func (c *processor) process(s *session) *session {
	w := c.w
	c.input.position = c.at
	if p := w.route(c.input.tp); p != nil {
		p.call(func(n *node.Node) { c.input.fetch(p, n) })
	}
	if c.input.position == c.at {
		return s
	}
	s.begin()
	r := inputRange{inputStart{c.input.tp, c.at}, c.input.position, s.txn}
	w.mu.Lock()
	c.ranges[r.txn.name], r.txn.onCommit = r, func() { c.take(r) }
	w.mu.Unlock()
	if !s.write(w.somePlaces(outputPlaces)...) || !s.sendOffset(processorGroup, r) {
		return nil
	}
	if w.rand.IntN(3) == 0 { // a consumer that looks while the transaction ends
		w.later(30*ms, func() { _, _ = c.fetch(r.tp) })
	}
	s = s.finish()
	w.mu.Lock()
	defer w.mu.Unlock()
	if c.at = r.to; r.txn.outcome != committed || w.rand.IntN(3) == 0 {
		c.at = -1
	}
	return s
}

// take enters a range whose transaction is committed; under world.mu.
func (c *processor) take(r inputRange) {
	if first := c.taken[r.inputStart]; first != nil {
		c.w.failf("the input from %d on is processed twice, by %s and %s", r.from, first.name, r.txn.name)
	}
	c.taken[r.inputStart], c.reached[r.tp] = r.txn, max(c.reached[r.tp], r.to)
	c.w.count(processedRanges)
}

// sendOffset is AddOffsetsToTxn and TxnOffsetCommit, and reports whether the session can go on.
func (s *session) sendOffset(to group.Member, r inputRange) bool {
	w, offsets := s.w, offsetsPlace.in(s.w.truth()).TP
	if s.doubt {
		return true
	}
	part := s.part(offsetsPlace.participant(offsets))
	if !s.survives("AddOffsetsToTxn", s.register(part.TPs...)) {
		return false
	}
	in := group.CommitIn{
		Member: to, Version: 4 + int16(s.tv/2), PID: part.PID, Epoch: part.Epoch, RetainMs: -1,
		TPs:     []group.TP{{Topic: inputPlace.topic, ID: r.tp.Topic}},
		Offsets: []group.Offset{{Offset: r.to, LeaderEpoch: -1, Metadata: r.txn.name}},
	}
	return s.survives("TxnOffsetCommit", w.retry(func() *kerr.Error {
		if s.doubt = w.truth().Partition(r.tp) == nil; s.doubt {
			return nil
		}
		code, ok := s.attemptCommit(w.route(offsets), in)
		if !ok || w.rand.IntN(12) == 0 {
			return errNoResponse
		}
		return code
	}))
}
