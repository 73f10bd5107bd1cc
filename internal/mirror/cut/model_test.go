package cut

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"sekali/coord"
)

var seeds = flag.Int("seeds", 25, "seeds of the model for each scenario")

// scenario says what happens in a run of the model. Reads are always skewed.
type scenario struct {
	name     string
	versions []int16
	repeats  bool // commit markers are delivered again, into the next transaction too
	stale    bool // a deposed leader answers for a few rounds
	restarts bool // the mirror starts again in the middle of the logs
}

var (
	version1 = scenario{name: "version 1", versions: []int16{0}}
	version2 = scenario{name: "version 2", versions: []int16{2}}
	repeats  = scenario{name: "repeated markers", versions: []int16{0, 0, 2}, repeats: true}
	stale    = scenario{name: "stale leaders", versions: []int16{0, 2}, stale: true}
	restarts = scenario{name: "restarts", versions: []int16{0, 2, 2}, restarts: true}
)

// place is where a record lies.
type place struct {
	Partition
	offset int64
}

// work is the truth about one transaction.
type work struct {
	inputs, outputs []place
	commit          bool
	endedAt         int64 // the step, or never
}

// worker runs transactions. One with an input is a stage of a read-process-write loop.
type worker struct {
	id string
	producer
	version        int16
	input          Partition
	output         string
	state, offsets Partition
	position       int64
	script         []func()
	history        []*work
	marked         []Partition // where its last commit marker can still be repeated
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

	frozen       Partition
	frozenEnd    int64
	frozenRounds int

	finder       *Finder
	last         *Cut
	cuts, listed int
}

var (
	feedIn  = Partition{"stage0", 0}
	copyOut = Partition{"copy", 0}
	copier  = OffsetKey{"copier", feedIn}
)

func newWorld(s scenario, seed int, omit rule) *world {
	w := &world{scenario: s, rnd: rand.New(rand.NewPCG(uint64(seed), 1)), logs: logs{feedIn: nil, copyOut: nil}}
	for _, topic := range []string{"stage1", "stage2", "stage3", StateTopic, OffsetsTopic} {
		w.logs[Partition{topic, 0}], w.logs[Partition{topic, 1}] = nil, nil
	}
	w.order = w.logs.partitions()
	for i, k := range []*worker{
		{input: feedIn, output: "stage1"}, {output: "stage1"},
		{input: Partition{"stage1", 0}, output: "stage2"}, {input: Partition{"stage1", 1}, output: "stage2"},
		{input: Partition{"stage2", 0}, output: "stage3"}, {input: Partition{"stage2", 1}, output: "stage3"},
	} {
		k.id, k.pid, k.version = fmt.Sprint("worker", i), int64(i), s.versions[w.rnd.IntN(len(s.versions))]
		k.state, k.offsets = w.pick(StateTopic), w.pick(OffsetsTopic)
		w.workers = append(w.workers, k)
	}
	w.start(omit)
	return w
}

func (w *world) pick(topic string) Partition { return Partition{topic, w.rnd.Int32N(2)} }

func (w *world) start(omit rule) {
	w.finder = New(func(string) bool { return true })
	w.finder.omit = omit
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
	committed, open := w.logs.visible(k.input, stable)
	for _, offsets := range open {
		stable = min(stable, offsets[0])
	}
	for _, o := range committed {
		if k.position <= o && o < stable && len(inputs) < 3 {
			inputs = append(inputs, place{k.input, o})
		}
	}
	return inputs
}

// plan gives a worker the steps of its next transaction.
func (w *world) plan(k *worker) {
	t := &work{inputs: w.poll(k), commit: w.rnd.IntN(6) > 0, endedAt: never}
	if k.input.Topic != "" && len(t.inputs) == 0 {
		return
	}
	k.history = append(k.history, t)
	var parts []Partition
	then := func(step func()) { k.script = append(k.script, step) }
	join := func(p Partition) Partition {
		if !slices.Contains(parts, p) {
			parts = append(parts, p)
			known := parts
			then(func() { w.logs.state(k.state, k.id, k.producer, k.version, coord.Ongoing, known...) })
		}
		return p
	}
	t.outputs = make([]place, 1+w.rnd.IntN(2))
	for i := range t.outputs {
		p := join(w.pick(k.output))
		then(func() {
			t.outputs[i] = place{p, w.logs.end(p)}
			w.logs.write(p, k.producer, nil, nil)
		})
	}
	if w.rnd.IntN(8) == 0 {
		join(w.pick(k.output)) // a partition without records
	}
	if len(t.inputs) > 0 {
		next, p := t.inputs[len(t.inputs)-1].offset+1, join(k.offsets)
		then(func() { w.logs.commitOffset(p, k.producer, OffsetKey{k.id, k.input}, next) })
		if t.commit {
			k.position = next
		}
	}
	w.planEnd(k, t, parts)
}

func (w *world) planEnd(k *worker, t *work, parts []Partition) {
	then := func(step func()) { k.script = append(k.script, step) }
	prepare, complete := coord.PrepareCommit, coord.CompleteCommit
	if !t.commit {
		// A commit marker inside an aborted transaction would tear it on the source itself, for good.
		prepare, complete, k.marked = coord.PrepareAbort, coord.CompleteAbort, nil
	}
	then(func() {
		if k.version == 2 || !t.commit && w.rnd.IntN(2) == 0 {
			k.epoch, k.marked = k.epoch+1, nil
		}
		w.logs.state(k.state, k.id, k.producer, k.version, prepare, parts...)
	})
	for _, i := range w.rnd.Perm(len(parts)) {
		then(func() { w.logs.mark(parts[i], k.producer, t.commit) })
		if w.rnd.IntN(10) == 0 { // sekali shortens its log
			then(func() { w.logs.state(k.state, k.id, k.producer, k.version, prepare, parts...) })
		}
	}
	then(func() {
		w.logs.state(k.state, k.id, k.producer, k.version, complete)
		if t.endedAt = w.now; t.commit {
			k.marked = parts
		}
	})
}

func (w *world) step(k *worker) {
	w.now++
	switch {
	case w.repeats && len(k.marked) > 0 && !w.closing && w.rnd.IntN(100) == 0:
		w.logs.mark(k.marked[w.rnd.IntN(len(k.marked))], k.producer, true)
	case len(k.script) > 0:
		k.script[0]()
		k.script = k.script[1:]
	case !w.closing:
		w.plan(k)
	}
}

// pass lets time pass: mostly very little, and sometimes enough for whole transactions of several stages.
func (w *world) pass() {
	bursts := 0
	if n := w.rnd.IntN(60); n == 0 {
		bursts = 14
	} else if n < 8 {
		bursts = 1
	}
	for range bursts {
		k := w.workers[w.rnd.IntN(len(w.workers))]
		for range 1 + w.rnd.IntN(12) {
			w.step(k)
		}
		if !w.closing && w.rnd.IntN(8) == 0 { // new input, which a consumer without transactions copies
			w.logs.write(feedIn, nobody, nil, nil)
			w.logs.write(copyOut, nobody, nil, nil)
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
	began := time.Unix(w.now, 0)
	w.finder.Begin()
	e := w.logs.ends(w.order, func(p Partition) int64 {
		w.pass()
		q := w.order[w.rnd.IntN(len(w.order))]
		if w.logs.feed(w.finder, q, w.end(q)); w.rnd.IntN(20) == 0 {
			w.finder.trim()
		}
		return w.end(p)
	})
	e.Time = began
	w.finder.Add(e)
	for _, p := range w.order {
		if w.pass(); w.closing || w.rnd.IntN(12) > 0 {
			w.logs.feed(w.finder, p, w.end(p))
		}
		if c, _ := w.finder.Next(); c != nil {
			w.last, w.cuts, w.listed = c, w.cuts+1, w.listed+len(c.Commit)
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
	w.closing, w.frozenRounds = true, 0
	for _, k := range w.workers {
		for len(k.script) > 0 {
			w.step(k)
		}
	}
	for range patience + 2 {
		if err := w.round(); err != nil {
			return err
		}
	}
	for _, p := range w.order {
		if w.last == nil || len(w.last.Open) > 0 || !Internal(p.Topic) && w.last.Ends[p] != w.logs.end(p) {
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
		committed, open := w.logs.visible(p, end)
		for _, t := range c.Commit {
			if slices.Contains(t.Partitions, p) {
				committed = append(committed, open[t.ProducerID]...)
			}
		}
		for _, o := range committed {
			seen[place{p, o}] = true
		}
	}
	unseen := func(p place) bool { return !seen[p] }
	for _, k := range w.workers {
		position, skipped := int64(0), false
		for i, t := range k.history {
			in := slices.ContainsFunc(t.outputs, func(p place) bool { return seen[p] })
			switch {
			case in && (!t.commit || slices.ContainsFunc(t.outputs, unseen)):
				return fmt.Errorf("transaction %d of %s is torn", i, k.id)
			case in && skipped:
				return fmt.Errorf("transaction %d of %s is in the cut without an earlier one", i, k.id)
			case in && slices.ContainsFunc(t.inputs, unseen):
				return fmt.Errorf("transaction %d of %s is in the cut without its input", i, k.id)
			case !in && t.commit && t.endedAt <= c.Time.Unix() && !w.stale:
				return fmt.Errorf("transaction %d of %s ended before the cut and is missing", i, k.id)
			case in && len(t.inputs) > 0:
				position = t.inputs[len(t.inputs)-1].offset + 1
			}
			skipped = skipped || !in && t.commit
		}
		if got := c.Offsets[OffsetKey{k.id, k.input}].Offset; got != position {
			return fmt.Errorf("%s has offset %d, and outputs up to %d", k.id, got, position)
		}
	}
	if got := c.Offsets[copier].Offset; got > c.Ends[copyOut] {
		return fmt.Errorf("the copier has offset %d, and outputs up to %d", got, c.Ends[copyOut])
	}
	return nil
}

func TestModel(t *testing.T) {
	for _, s := range []scenario{version1, version2, repeats, stale, restarts} {
		t.Run(s.name, func(t *testing.T) {
			cuts, listed := 0, 0
			for seed := range *seeds {
				w := newWorld(s, seed, 0)
				if err := w.run(); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
				cuts, listed = cuts+w.cuts, listed+w.listed
			}
			t.Logf("%d cuts, with %d transactions to commit", cuts, listed)
			if listed < *seeds/4 {
				t.Error("too few cuts were made under load")
			}
		})
	}
}

func TestModelNeedsEveryRule(t *testing.T) {
	for _, c := range []struct {
		name string
		omit rule
		in   scenario
	}{
		{"(a)", ruleMarker, version2}, {"(b)", ruleEarlier, version2}, {"(c)", ruleInput, version2},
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
