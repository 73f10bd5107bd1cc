package cut

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"sekali/coord"
	"sekali/internal/testkit/slow"
)

var seeds = flag.Int("seeds", 25, "seeds of the model for each scenario")

// scenario says what happens in a run of the model. Reads are always skewed, and a commit is acknowledged before its
// markers are written.
type scenario struct {
	name     string
	versions []int16
	repeats  bool  // commit markers are delivered again, into the next transaction too
	stale    bool  // a deposed leader answers for a few rounds
	restarts bool  // the mirror starts again in the middle of the logs
	busy     bool  // hardly a round passes without commits at both coordinators
	holds    bool  // the source holds decisions back on request, as sekali does
	skewMs   int64 // how far the clock of one coordinator is ahead; a step takes 1 ms
}

var (
	version1 = scenario{name: "version 1", versions: []int16{0}}
	version2 = scenario{name: "version 2", versions: []int16{2}}
	repeats  = scenario{name: "repeated markers", versions: []int16{0, 0, 2}, repeats: true}
	stale    = scenario{name: "stale leaders", versions: []int16{0, 2}, stale: true}
	restarts = scenario{name: "restarts", versions: []int16{0, 2, 2}, restarts: true}
	busy     = scenario{name: "busy, with skewed clocks", versions: []int16{2}, busy: true, skewMs: 500}
	holding  = scenario{name: "holds", versions: []int16{0, 2}, busy: true, holds: true}
)

// place is where a record lies.
type place struct {
	Partition
	offset int64
}

// work is the truth about one transaction. Its times are steps, or never.
type work struct {
	inputs, outputs           []place
	by                        string // its transactional id
	commit                    bool
	in                        bool  // in the cut that is being judged
	next                      int64 // the offset after its inputs
	askedAt, ackedAt, endedAt int64
}

// writer is a transactional id, with what its coordinator has left to do.
type writer struct {
	id string
	producer
	version int16
	state   Partition
	ending  script
	marked  []Partition // where its last commit marker can still be repeated
}

// sequel is what a worker does as soon as a commit is acknowledged, besides beginning the next transaction.
type sequel int

const (
	nothing      sequel = iota
	commitsInput        // outside the transaction
	writesReceipt
)

// worker runs transactions, with the ids of its pool in turn. One with an input is a stage of a pipeline. One without
// an output has only offsets in them.
type worker struct {
	group          string
	pool           []*writer
	input, offsets Partition
	output         string
	sequel         sequel
	plain          string // a topic that it writes outside each transaction, just before the commit
	position       int64
	script         script
	history        []*work
}

// logged reports whether the source's logs show what each of its transactions depends on.
func (k *worker) logged() bool { return k.input.Topic != "" && k.sequel != commitsInput }

// script is a list of steps. One that returns false is tried again.
type script []func() bool

func (s *script) then(step func()) { *s = append(*s, func() bool { step(); return true }) }

func (s *script) run() {
	if (*s)[0]() {
		*s = (*s)[1:]
	}
}

func (s *script) finish() {
	for len(*s) > 0 {
		s.run()
	}
}

// world is a source with its clients, and a mirror.
type world struct {
	scenario
	rnd     *rand.Rand
	logs    logs
	order   []Partition
	workers []*worker
	now     int64
	closing bool
	held    map[Partition]bool
	plainAt map[place]int64 // when each record outside transactions was written

	frozen       Partition
	frozenEnd    int64
	frozenRounds int

	finder       *Finder
	last         *Cut
	cuts, listed int
	doubted      int // cuts with a Doubt
	loaded       int // cuts of rounds during which the workers ran
}

var (
	feedIn   = Partition{"stage0", 0}
	copyOut  = Partition{"copy", 0}
	receipts = Partition{"receipts", 0}
	copier   = OffsetKey{"copier", feedIn}
)

func newWorld(s scenario, seed int, omit rule) *world {
	w := &world{
		scenario: s, rnd: rand.New(rand.NewPCG(uint64(seed), 1)), logs: logs{feedIn: nil, copyOut: nil, receipts: nil},
		held: map[Partition]bool{}, plainAt: map[place]int64{},
	}
	for _, topic := range []string{"stage1", "stage2", "stage3", "plain", StateTopic, OffsetsTopic} {
		w.logs[Partition{topic, 0}], w.logs[Partition{topic, 1}] = nil, nil
	}
	w.order = w.logs.partitions()
	for i, k := range []*worker{
		{input: feedIn, output: "stage1"}, {output: "stage1"},
		{input: Partition{"stage1", 0}, output: "stage2"}, {input: Partition{"stage1", 1}, output: "stage2"},
		{input: Partition{"stage2", 0}, output: "stage3"}, {input: Partition{"stage2", 1}, output: "stage3"},
		{input: feedIn}, // only for every other seed, since its short transactions leave few rounds without commits
	}[:6+seed%2] {
		k.group, k.offsets = fmt.Sprint("worker", i), w.pick(OffsetsTopic)
		ids := 1
		if !s.stale { // no log shows that a deposed leader hides a commit without markers; M4 confirms the leaders
			ids, k.sequel = 1+w.rnd.IntN(2), []sequel{nothing, nothing, commitsInput, writesReceipt}[w.rnd.IntN(4)]
		}
		if k.output == "" {
			k.sequel, k.plain = nothing, []string{"plain", "stage3"}[w.rnd.IntN(2)]
		} else if !s.stale {
			k.plain = []string{"", "", "plain", k.output}[w.rnd.IntN(4)]
		}
		for n := range ids {
			k.pool = append(k.pool, &writer{
				id: fmt.Sprint(k.group, "-", n), producer: producer{pid: int64(2*i + n)},
				version: s.versions[w.rnd.IntN(len(s.versions))], state: w.pick(StateTopic),
			})
		}
		w.workers = append(w.workers, k)
	}
	w.start(omit)
	return w
}

func (w *world) pick(topic string) Partition { return Partition{topic, w.rnd.Int32N(2)} }

func (w *world) start(omit rule) {
	w.finder = New(func(string) bool { return true })
	w.finder.omit, w.finder.doubtPatience = omit, 500*time.Millisecond
	for _, p := range w.order {
		from := max(w.logs.end(p)-w.rnd.Int64N(4), 0)
		if Internal(p.Topic) {
			from = 0
		}
		w.finder.Track(p, from)
	}
}

// poll returns the next records for a consumer of committed ones.
func (w *world) poll(k *worker) (inputs []place) {
	stable := w.logs.end(k.input)
	committed, open := w.logs.visible(k.input, k.position, stable)
	for _, offsets := range open {
		stable = min(stable, offsets[0])
	}
	for _, o := range committed {
		if o < stable && len(inputs) < 3 {
			inputs = append(inputs, place{k.input, o})
		}
	}
	return inputs
}

// plan gives a worker the steps of its next transaction.
func (w *world) plan(k *worker, by *writer) {
	t := &work{inputs: w.poll(k), commit: w.rnd.IntN(6) > 0, askedAt: never, ackedAt: never, endedAt: never}
	t.by = by.id
	if k.input.Topic != "" && len(t.inputs) == 0 {
		return
	}
	k.history = append(k.history, t)
	var parts []Partition
	join := func(p Partition) Partition {
		if !slices.Contains(parts, p) {
			parts = append(parts, p)
			known := parts
			k.script.then(func() { w.logs.state(by.state, by.id, by.producer, by.version, coord.Ongoing, known...) })
		}
		return p
	}
	if k.output != "" {
		t.outputs = make([]place, 1+w.rnd.IntN(2))
	}
	for i := range t.outputs {
		p := join(w.pick(k.output))
		k.script.then(func() {
			t.outputs[i] = place{p, w.logs.end(p)}
			w.logs.write(p, by.producer, nil, nil)
		})
	}
	if k.output != "" && w.rnd.IntN(8) == 0 {
		join(w.pick(k.output)) // a partition without records
	}
	key, next := OffsetKey{k.group, k.input}, int64(0)
	if len(t.inputs) > 0 {
		next = t.inputs[len(t.inputs)-1].offset + 1
	}
	if k.logged() {
		join(k.offsets)
		k.script.then(func() { w.logs.commitOffset(k.offsets, by.producer, key, next) })
	}
	if t.next = next; k.plain != "" {
		k.script.then(func() { w.writePlain(w.pick(k.plain)) })
	}
	if w.planEnd(k, by, t, parts); !t.commit {
		return
	}
	if k.position = next; k.sequel == writesReceipt {
		k.script.then(func() { w.writePlain(receipts) })
	} else if k.sequel == commitsInput && next > 0 {
		k.script.then(func() { w.logs.commitOffset(k.offsets, nobody, key, next) })
	}
}

func (w *world) writePlain(p Partition) {
	w.now++
	w.plainAt[place{p, w.logs.end(p)}] = w.now
	w.logs.write(p, nobody, nil, nil)
}

// planEnd lets the coordinator stamp the decision, and then store and acknowledge it. The markers follow at its own
// pace.
func (w *world) planEnd(k *worker, by *writer, t *work, parts []Partition) {
	prepare, complete := coord.PrepareCommit, coord.CompleteCommit
	if !t.commit {
		// A commit marker inside an aborted transaction would tear it on the source itself, for good.
		prepare, complete, by.marked = coord.PrepareAbort, coord.CompleteAbort, nil
	}
	decide := func() {
		stamp := t.askedAt + int64(by.state.Index)*w.skewMs
		w.logs.stateAt(stamp, by.state, by.id, by.producer, by.version, prepare, parts...)
	}
	var ending script
	for _, i := range w.rnd.Perm(len(parts)) {
		ending.then(func() { w.logs.mark(parts[i], by.producer, t.commit) })
		if w.rnd.IntN(10) == 0 { // sekali shortens its log
			ending.then(decide)
		}
	}
	ending.then(func() {
		w.logs.state(by.state, by.id, by.producer, by.version, complete)
		if t.endedAt = w.now; t.commit {
			by.marked = parts
		}
	})
	k.script.then(func() { t.askedAt = w.now })
	k.script = append(k.script, func() bool {
		if w.held[by.state] {
			return false
		}
		if by.version == 2 || !t.commit && w.rnd.IntN(2) == 0 {
			by.epoch, by.marked = by.epoch+1, nil
		}
		decide()
		t.ackedAt, by.ending = w.now, ending
		return true
	})
}

func (w *world) step(k *worker) {
	w.now++
	some, next := k.pool[w.rnd.IntN(len(k.pool))], k.pool[len(k.history)%len(k.pool)]
	switch {
	case w.repeats && len(some.marked) > 0 && w.rnd.IntN(100) == 0:
		w.logs.mark(some.marked[w.rnd.IntN(len(some.marked))], some.producer, true)
	case len(some.ending) > 0 && w.rnd.IntN(3) == 0:
		some.ending.run()
	case len(k.script) > 0:
		k.script.run()
	case len(next.ending) > 0:
		next.ending.run()
	default:
		w.plan(k, next)
	}
}

// complete lets the coordinator of a partition end the transactions that it has decided.
func (w *world) complete(state Partition) {
	for _, k := range w.workers {
		for _, by := range k.pool {
			if by.state == state {
				by.ending.finish()
			}
		}
	}
}

// pass lets time pass: mostly very little, and sometimes enough for whole transactions of several stages.
func (w *world) pass(busy bool) {
	if w.closing {
		return
	}
	bursts := 0
	if n := w.rnd.IntN(60); n == 0 {
		bursts = 14
	} else if busy {
		bursts = 5
	} else if n < 8 {
		bursts = 1
	}
	for range bursts {
		k := w.workers[w.rnd.IntN(len(w.workers))]
		for range 1 + w.rnd.IntN(12) {
			w.step(k)
		}
		if w.rnd.IntN(8) == 0 { // new input, which a consumer without transactions copies
			w.writePlain(feedIn)
			w.writePlain(copyOut)
			w.logs.commitOffset(Partition{OffsetsTopic, 0}, nobody, copier, w.logs.end(feedIn))
		}
	}
}

func (w *world) end(p Partition) int64 {
	if w.frozenRounds > 0 && p == w.frozen {
		return w.frozenEnd
	}
	return w.logs.end(p)
}

func (w *world) round() error {
	w.rnd.Shuffle(len(w.order), func(i, j int) { w.order[i], w.order[j] = w.order[j], w.order[i] })
	began, hold, asked := w.now, w.finder.NeedsHold(), map[Partition]bool{}
	w.finder.Begin()
	e := w.logs.ends(w.order, func(p Partition) int64 {
		w.pass(w.busy && p.Topic == StateTopic)
		q := w.order[w.rnd.IntN(len(w.order))]
		if w.logs.feed(w.finder, q, w.end(q)); w.rnd.IntN(20) == 0 {
			w.finder.trim()
		}
		if hold && w.holds && p.Topic == StateTopic { // from its first request to its second
			if w.held[p], asked[p] = !asked[p], true; w.held[p] {
				w.complete(p)
			}
		}
		return w.end(p)
	})
	e.Time, e.Took, e.Holdless = time.UnixMilli(began), time.Duration(w.now-began)*time.Millisecond, hold && !w.holds
	w.finder.Add(e)
	for _, p := range w.order {
		if w.pass(false); w.closing || w.rnd.IntN(12) > 0 {
			w.logs.feed(w.finder, p, w.end(p))
		}
		if c, _ := w.finder.Next(); c != nil {
			w.last, w.cuts, w.listed = c, w.cuts+1, w.listed+len(c.Commit)
			if c.Doubt != nil {
				w.doubted++
			}
			if err := w.judge(c); err != nil {
				return err
			}
		}
	}
	w.frozenRounds--
	return nil
}

func (w *world) run() error {
	w.finder.Begin() // faults are found between rounds, so the first has none
	w.finder.Add(w.logs.ends(w.order, w.end))
	for range 30 {
		if w.stale && w.frozenRounds < -1 && w.rnd.IntN(4) == 0 {
			w.frozen = w.pick([]string{"stage1", "stage2", "stage3", StateTopic, OffsetsTopic}[w.rnd.IntN(5)])
			w.frozenEnd, w.frozenRounds = w.logs.end(w.frozen), 1+w.rnd.IntN(patience)
		}
		if w.restarts && w.rnd.IntN(3) == 0 {
			w.start(w.finder.omit)
		}
		if err := w.round(); err != nil {
			return err
		}
	}
	w.closing, w.frozenRounds, w.loaded = true, 0, w.cuts
	w.now++
	for _, k := range w.workers {
		k.script.finish()
		for _, by := range k.pool {
			by.ending.finish()
		}
	}
	for range patience + 2 {
		if err := w.round(); err != nil {
			return err
		}
	}
	for _, p := range w.order {
		if w.last == nil || len(w.last.Open) > 0 || w.last.Doubt != nil ||
			!Internal(p.Topic) && w.last.Ends[p] != w.logs.end(p) {
			return fmt.Errorf("the last cut of a source at rest is %+v", w.last)
		}
	}
	if w.finder.kept > 0 {
		return fmt.Errorf("%d events remain in memory", w.finder.kept)
	}
	return nil
}

// judge promotes a cut, and compares what consumers would see with what the workers did.
func (w *world) judge(c *Cut) error {
	seen := map[place]bool{}
	for p, end := range c.Ends {
		committed, open := w.logs.visible(p, 0, end)
		for _, t := range c.Commit {
			if slices.Contains(t.Partitions, p) {
				committed = append(committed, open[t.ProducerID]...)
			}
		}
		for _, o := range committed {
			seen[place{p, o}] = true
		}
	}
	for _, k := range w.workers {
		for _, t := range k.history {
			t.in = slices.ContainsFunc(t.outputs, func(p place) bool { return seen[p] }) ||
				k.output == "" && t.commit && t.next <= c.Offsets[OffsetKey{k.group, k.input}].Offset
		}
		if err := w.judgeWorker(c, k, seen); err != nil {
			return fmt.Errorf("%s: %w", k.group, err)
		}
	}
	if got := c.Offsets[copier].Offset; got > c.Ends[copyOut] {
		return fmt.Errorf("the copier has offset %d, and outputs up to %d", got, c.Ends[copyOut])
	}
	return w.judgeOrder(c, seen)
}

func (w *world) judgeWorker(c *Cut, k *worker, seen map[place]bool) error {
	unseen := func(p place) bool { return !seen[p] }
	position, skipped, known := int64(0), false, c.Doubt == nil || k.logged()
	for i, t := range k.history {
		in := t.in
		switch {
		case in && (!t.commit || slices.ContainsFunc(t.outputs, unseen)):
			return fmt.Errorf("transaction %d is torn", i)
		case in && skipped && (known || len(k.pool) == 1):
			return fmt.Errorf("transaction %d is in the cut without an earlier one", i)
		case in && slices.ContainsFunc(t.inputs, unseen) && known:
			return fmt.Errorf("transaction %d is in the cut without its input", i)
		case !in && t.commit && t.ackedAt <= c.Time.UnixMilli() && !w.stale:
			return fmt.Errorf("transaction %d was acknowledged before the cut and is missing", i)
		case in && len(t.inputs) > 0 && !skipped:
			position = t.inputs[len(t.inputs)-1].offset + 1
		}
		skipped = skipped || !in && t.commit
	}
	if got := c.Offsets[OffsetKey{k.group, k.input}].Offset; got > position || got < position && k.logged() {
		return fmt.Errorf("it has offset %d, and outputs up to %d", got, position)
	}
	return nil
}

// judgeOrder demands that nothing in a cut is newer than a commit that it leaves out, and no commit newer than a plain
// record that it leaves out, whoever wrote the two. Only what the cut's Doubt names on both sides is excused.
func (w *world) judgeOrder(c *Cut, seen map[place]bool) error {
	if w.stale {
		return nil // only what the logs show holds
	}
	doubt := cmp.Or(c.Doubt, new(Doubt))
	names := func(list []Transaction, t *work) bool {
		return slices.ContainsFunc(list, func(named Transaction) bool { return named.ID == t.by })
	}
	var newest, newestUnnamed int64
	leftOut, leftOutUnnamed := int64(never), int64(never)
	for _, k := range w.workers {
		for _, t := range k.history {
			switch {
			case t.in:
				if newest = max(newest, t.askedAt); !names(doubt.Commits, t) {
					newestUnnamed = max(newestUnnamed, t.askedAt)
				}
			case t.commit:
				if leftOut = min(leftOut, t.ackedAt); !names(doubt.LeftOut, t) {
					leftOutUnnamed = min(leftOutUnnamed, t.ackedAt)
				}
			}
		}
	}
	if newest > leftOutUnnamed || newestUnnamed > leftOut {
		return fmt.Errorf("the cut reaches step %d, and lacks a commit of step %d", newest, leftOut)
	}
	for p, at := range w.plainAt {
		late, named := doubt.Plain[p.Partition]
		if seen[p] && (at > leftOutUnnamed || at > leftOut && (!named || p.offset < late[0] || p.offset > late[1])) {
			return fmt.Errorf("the cut has a plain record of step %d, and lacks a commit of step %d", at, leftOut)
		}
		behind := func(t Transaction) bool { return slices.Contains(t.Partitions, p.Partition) }
		if !seen[p] && at < newest && (at < newestUnnamed || !slices.ContainsFunc(doubt.LeftOut, behind)) {
			return fmt.Errorf("the cut reaches step %d, and lacks a plain record of step %d", newest, at)
		}
	}
	return nil
}

func TestModel(t *testing.T) {
	slow.Sweep(t)
	for _, s := range []scenario{version1, version2, repeats, stale, restarts, busy, holding} {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			cuts, listed, doubted := 0, 0, 0
			for seed := range *seeds {
				w := newWorld(s, seed, 0)
				if err := w.run(); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
				cuts, listed, doubted = cuts+w.loaded, listed+w.listed, doubted+w.doubted
			}
			t.Logf("%d cuts under load, %d of them with a doubt, with %d transactions to commit", cuts, doubted, listed)
			if s.holds && doubted > 0 || s.busy && !s.holds && doubted == 0 {
				t.Error("a busy source has cuts with a doubt unless it has holds")
			}
			least := 2 // of 30 rounds
			if s.busy {
				least = 10
			}
			// A hold lets the markers of all decisions arrive, so its cut has none to commit.
			if listed < *seeds/4 && !s.holds || cuts < *seeds*least {
				t.Error("too few cuts were made under load")
			}
		})
	}
}

func TestModelNeedsEveryRule(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		omit rule
		in   scenario
	}{
		{"M15, commits without markers", ruleAcknowledged, version2}, {"M15, one moment", ruleMoment, busy},
		{"M15, one moment by a hold", ruleMoment, holding},
		{"M15, plain records after a commit", ruleLatePlain, version2},
		{"M15, plain records", rulePlain, version2}, {"M15, plain offsets", rulePlainOffsets, version2},
		{"markers", ruleMarker, busy}, {"inputs", ruleInput, busy}, {"earlier offsets", ruleEarlier, busy},
		{"M4 with stale leaders", ruleBalance, stale}, {"M4 with repeats", ruleBalance, repeats},
		{"the proof of a count", ruleProof, repeats},
	} {
		t.Run(c.name, func(t *testing.T) {
			for seed := range 1000 {
				if err := newWorld(c.in, seed, c.omit).run(); err != nil {
					t.Logf("seed %d: %v", seed, err)
					return
				}
			}
			t.Error("its removal went unnoticed")
		})
	}
}
