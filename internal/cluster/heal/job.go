package heal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"sekali/batch"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/patch"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/space"
	"sekali/internal/storage/store"
	"sekali/segment"
)

const (
	transactionsTopic = "__transaction_state"

	// repeatsMax is how often one range is healed before the disk is taken not to keep it.
	repeatsMax = 3
)

// errMoved ends an attempt after which the files have to be surveyed anew.
var errMoved = errors.New("the gaps have moved")

// job heals one copy, in one attempt after the other.
type job struct {
	*Service
	tp    peer.TP
	place store.TP

	verdict    Verdict // verdict, text, help and cut are under Service.mu
	text, help string
	cut        *int64 // see attempt.pendingCut

	known   map[int64]int64 // the first offsets of the ranges that were reported, by their ends
	repeats map[int64]int   // how often a range was written, by its first offset

	restored map[int64]restoredRange // the fronts of known ranges that were written, by the ranges' ends
}

// damagedCopy returns the copy, or nil if there is nothing to heal.
func (j *job) damagedCopy() *store.Copy {
	c, err := j.cfg.Store.Copy(j.place)
	if err != nil || j.cfg.View().Partition(j.tp) == nil { // it was moved away or deleted
		return nil
	}
	if c.Log != nil && !c.Log.Damaged() { // a copy that cannot open has no log, and may be damaged
		return nil
	}
	return c
}

// whole reports whether nothing is left to heal. A log that was reopened has forgotten its damage, so the ranges that
// were not restored are read again.
func (j *job) whole() bool {
	if l, err := j.cfg.Store.Partition(j.place); err == nil && !l.Damaged() {
		for next := range j.known {
			readable(l, next-1)
		}
	}
	return j.damagedCopy() == nil
}

// run makes attempts until the copy is whole or the service closes. See the package comment.
func (j *job) run() {
	select {
	case <-j.started:
	case <-j.ctx.Done():
	}

	j.repeats, j.restored = map[int64]int{}, map[int64]restoredRange{}
	began, pause := j.cfg.Clock.Mono(), retryMin
	for j.ctx.Err() == nil {
		before := j.situation()
		a := attempt{job: j}
		j.work(j.healing, a.run)
		if j.whole() {
			if a.progress {
				j.reportFronts()
			}
			j.end(a.progress)
			return
		}

		j.mu.Lock()
		j.cut = a.pendingCut
		j.mu.Unlock()
		if a.progress {
			continue
		}

		if a.waits {
			pause = retryMin // a node that was not ready to respond gives no sign when it is
		}
		if a.awaitsReplica && a.outcome == Stuck && j.cfg.Clock.Mono()-began < linkPatience {
			a.outcome = Healing // just after a start, the links to the silent replicas may still come up
		}
		j.publish(&a)

		// The pause ends early when something has changed that could give the next attempt another outcome.
		for waited := time.Duration(0); j.sleep(lookEvery) && waited < pause && j.situation() == before; {
			waited += lookEvery
		}
		pause = min(2*pause, retryMax)
	}
}

// situation is what the outcome of an attempt depends on, as far as this node can see it change.
type situation struct {
	log            *plog.Log
	key            *cluster.Partition
	serves         bool
	damages, links int
}

func (j *job) situation() (s situation) {
	s.log, _ = j.cfg.Store.Partition(j.place)
	if s.log != nil {
		s.serves, s.damages = s.log.Err() == nil, len(s.log.Damage())
	}

	j.mu.Lock()
	defer j.mu.Unlock()
	s.key, s.links = j.cfg.View().Partition(j.tp), j.links
	return s
}

func (j *job) publish(a *attempt) {
	j.mu.Lock()
	news := j.verdict != a.outcome
	j.verdict = a.outcome
	if a.what != "" {
		j.text, j.help = a.what, a.advice
	}
	j.mu.Unlock()

	if news {
		j.cfg.Log.Warn("replica cannot be healed now", "partition", j.place.String(), "reason", a.what, "help", a.advice)
		j.changed([]store.TP{j.place})
	}
}

// end removes the job. One that has done nothing pauses first: the next may begin at once.
func (j *job) end(progress bool) {
	if !progress {
		j.sleep(lookEvery)
	}

	j.mu.Lock()
	delete(j.jobs, j.tp)
	j.mu.Unlock()
	j.changed([]store.TP{j.place})
}

// attempt goes once over the gaps of a copy.
type attempt struct {
	*job
	key     *cluster.Partition
	copy    *store.Copy
	stretch *segment.DamageError // of an open log, in which the present gap lies
	silent  []int32              // replicas that have not responded

	accepted []*segment.DamageError // of an open log: the stretch of each gap that may be skipped

	pendingCut *int64 // the offset at which the copy is to be cut once other members have opened their logs

	progress, awaitsReplica bool // the copy has changed; a silent replica may have a missing range
	waits                   bool // for other nodes, although the copy need not be damaged
	outcome                 Verdict
	what, advice            string
}

// conclude notes why something stays damaged. One range that no other replica has makes the whole copy Stuck, since no
// replica could send an image either.
func (a *attempt) conclude(v Verdict, what, advice string) {
	if a.outcome != Stuck {
		a.outcome = v
		a.what, a.advice = what, advice
	}
}

func (a *attempt) replace(what string) {
	a.conclude(Replace, what, "it is replaced as soon as another replica is whole")
}

func (a *attempt) awaitSilent(what string) {
	a.awaitsReplica = true
	a.conclude(Stuck, what, fmt.Sprintf("waiting for the nodes %v, which may have them", a.silent))
}

// run heals what it can, and concludes why the copy stays damaged, if it does.
func (a *attempt) run() {
	a.key = a.cfg.View().Partition(a.tp)
	a.copy = a.damagedCopy()
	if a.key == nil || a.copy == nil {
		return
	}

	var err error
	switch c := a.copy; {
	case !a.Enabled() || !healable(c): // it is replaced below
	case c.Log == nil:
		err = a.healClosed()
	case c.Fault != nil: // a log that has failed is healed as a closed one, by the next attempt
		err = c.Close(c.Fault)
		a.progress = err == nil
	default:
		err = a.healOpen()
	}

	switch {
	case errors.Is(err, errMoved), errors.Is(err, store.ErrReplaced), errors.Is(err, plog.ErrNotDamaged):
		// The copy has changed under this attempt, which therefore says nothing about it.
	case space.Shortage(err), errors.Is(err, plog.ErrFull), errors.Is(err, context.Canceled):
		// The copy is not at fault, and a new one would meet the same shortage.
		a.conclude(Stuck, "the copy cannot be healed now: "+err.Error(),
			"healing goes on once this node has free space and file descriptors")
	case err != nil:
		a.replace("the copy cannot be healed: " + err.Error())
	case a.outcome != Healing, a.waits: // a gap has been judged already
	case a.copy.Fault != nil:
		a.replace("the copy does not open: " + a.copy.Fault.Error())
	default:
		a.replace("the copy in " + a.copy.Files.Dir + " is damaged")
	}
}

// healOpen fills the gaps of a log that goes on serving, one damaged stretch after the other.
func (a *attempt) healOpen() error {
	l := a.copy.Log
	for _, a.stretch = range l.Damage() {
		gaps, err := a.copy.Files.Within(a.stretch)
		// Listing one more loss would push an accepted one out of the key before it is skipped.
		for i := 0; i < len(gaps) && err == nil && len(a.accepted) < cluster.LossesMax; i++ {
			err = a.fill(gaps[i])
		}
		if errors.Is(err, patch.ErrFlush) {
			l.Fail("heal", err)
		}
		if err == nil {
			err = l.Restore(a.stretch, nil)
		}
		if err != nil {
			return err
		}
	}

	if len(a.accepted) > 0 && a.outcome == Healing { // with another gap left, the log would not open again
		return a.closeToSkip(a.accepted)
	}
	return nil
}

// healClosed fills the gaps in the files of a log that does not open, and opens it again if anything has changed.
func (a *attempt) healClosed() error {
	c := a.copy
	if err := c.Settle(); err != nil {
		return err
	}
	if c.Files.Undecided {
		return a.healRecent()
	}

	gaps, err := c.Files.Survey(c.Fault)
	// Backwards: skipping a loss removes the index, without which only the last of several close gaps is found exactly.
	for i := len(gaps) - 1; i >= 0 && err == nil; i-- {
		g := gaps[i]
		if g.Short && a.reliedOn() {
			a.replace(a.describe(g) + ", where the copy ends")
			continue
		}
		if g.Short {
			var restored bool
			restored, err = a.restoreTail(g)
			if !restored {
				continue
			}
		}

		err = a.fill(g)
		if err == nil && g.Loose() { // leftover bytes would read as damage
			err = c.Change(func() error { return c.Files.Trim(g) })
			if err == nil {
				a.progress = true
				err = errMoved
			}
		}
	}

	if a.progress {
		_ = a.cfg.Store.Reopen(a.place) // the next attempt starts from its error
	}
	return err
}

// reliedOn reports whether the copy counts as having every acknowledged record although another one could. A copy that
// has lost its end is healed only up to its stored high watermark, so it leaves the ISR first (R6).
func (a *attempt) reliedOn() bool {
	return a.key.InISR(a.cfg.ID) && slices.ContainsFunc(a.key.ISR, func(id int32) bool {
		return id != a.cfg.ID && !slices.Contains(a.key.Damaged, id)
	})
}

func (a *attempt) describe(g *patch.Gap) string {
	return offsets(g.First, g.Next) + " cannot be read in " + a.copy.Files.Path(g)
}

// fill closes a gap as far as that is possible now.
func (a *attempt) fill(g *patch.Gap) error {
	if _, reported := a.known[g.Next]; !reported && !g.Closed() && !g.Torn { // a torn write is normal after a crash
		a.known[g.Next] = g.First
		a.found.Add(1)
		a.cfg.Log.Warn("replica is damaged; asking the other replicas for the range", "partition", a.place.String(),
			"first", g.First, "last", g.Next-1, "file", a.copy.Files.Path(g))
	}

	for !g.Closed() && a.ctx.Err() == nil {
		o, err := a.gather(g)
		if err != nil {
			return err
		}

		loss, listed := a.key.LossAt(g.First)
		switch {
		case a.repeats[g.First] >= repeatsMax:
			a.replace(a.describe(g) + ", also after they were written again")
			return nil
		case o.data != nil:
			err = a.write(g, &o)
		case loss.Accepted && a.copy.Log != nil: // only a closed log can skip offsets
			a.accepted = append(a.accepted, a.stretch)
			return nil
		case loss.Accepted && !g.Recent && g.Last() && o.kept: // recovery would cut what is left of the damage
			a.postponeCut(g)
			return nil
		case loss.Accepted && (!g.Recent || g.Inner()): // a recent gap with nothing behind it is cut instead
			err = a.giveUp(g, loss)
		case g.Recent:
			return a.judgeRecent(g, &o, listed)
		default:
			return a.judge(g, &o, listed)
		}
		if err != nil {
			return err
		}
		a.progress = true
	}
	return nil
}

// offer is what the replicas have for the front of a gap.
type offer struct {
	data []byte
	from int32

	// Without data:
	heard   int   // how many have responded
	differs bool  // one has other batches there, or has deleted them
	forked  bool  // one has other batches there, and neither compaction nor an accepted loss explains it
	resumes int64 // the lowest offset behind the front at which one may have a batch
	lostTo  int64 // the same among the copies that are to be cut, which list no loss themselves

	witnessed bool // an ISR member is not damaged there
	settled   bool // and its log is open, or ends before the gap
	credible  bool // and its copy is not suspect
	kept      bool // an ISR member has batches from there on, and its log is still closed
}

// gather asks one replica after the other until one has batches that fit the front of a gap. If none has, it may offer
// a repair from the copy's own bytes. Otherwise the offer says what the responses have shown.
func (a *attempt) gather(g *patch.Gap) (o offer, err error) {
	o.resumes, o.lostTo = g.Next, g.Next
	for _, o.from = range a.sources() {
		err = a.consult(g, &o)
		if err != nil || o.data != nil {
			return o, err
		}
	}
	if g.Recent && (g.Torn || o.witnessed) {
		return o, nil // its own bytes need not have been a batch
	}

	// Repairing a batch from its own bytes is the last resort, so it waits for every replica that may have the original.
	// If only the leader epoch is in doubt, one response without a contradiction is enough.
	epochUncontested := g.Doubt && o.heard > 0
	if !o.differs && (len(a.silent) == 0 || epochUncontested) {
		o.from = a.cfg.ID
		o.data, err = a.copy.Files.Own(g, a.key.LeaderEpoch)
	}
	return o, err
}

// sources lists the other replicas: the leader first, then those in the ISR. Nobody waits for a node that was given up.
func (a *attempt) sources() (ids []int32) {
	for _, id := range slices.Concat([]int32{a.key.Leader}, a.key.ISR, a.key.Replicas) {
		if id != cluster.NoNode && id != a.cfg.ID && !slices.Contains(ids, id) && !slices.Contains(a.silent, id) &&
			!a.cfg.View().GivenUp(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// consult adds to an offer what the node o.from has.
func (a *attempt) consult(g *patch.Gap, o *offer) error {
	for first := g.First; ; {
		p, ok := a.ask(o.from, a.tp, first, g.Next)
		if ok && g.NeedsBorders(&p) {
			p, ok = a.askWithBorders(o.from, g)
		}

		data, seen, err := a.copy.Files.Fit(g, p, a.key.Recovering)
		o.data = data
		if err != nil || data != nil {
			return err
		}
		if p.Unsure && p.Ends { // no healing will show where that copy ended
			p.Unsure, p.Resumes = false, g.Next
		}

		// An ISR member's response can get a recent gap cut. It counts only if that member knows where its copy ends,
		// and the view has its present start, which tells whether the copy is suspect.
		premature := g.Recent && (p.Unsure || !a.registered(o.from, p.NodeEpoch)) && a.key.InISR(o.from)
		if !ok || premature {
			a.silent = append(a.silent, o.from)
			return nil
		}

		if p.Resumes > g.First && !p.Ends { // it is damaged here too, but perhaps for fewer offsets
			o.resumes = min(o.resumes, p.Resumes)
		} else if p.Resumes > g.First && p.Keeps {
			o.lostTo = min(o.lostTo, p.Resumes)
		}

		_, listed := a.key.LossAt(first) // the other node may have seen it accepted already
		skipped := seen > 0 && listed && batch.View(p.Data).GivenUp()
		// An ISR member had all that was acknowledged, so it shows what belongs here, unless it has skipped the loss.
		if p.Resumes == 0 && !skipped && a.key.InISR(o.from) {
			o.witnessed = true
			if !p.Keeps && !p.Ends {
				o.settled = true
			}
			o.credible = o.credible || !a.cfg.View().Suspect(a.key, o.from, p.Shortened)
		}
		if p.Keeps && !p.Ends && a.key.InISR(o.from) {
			o.kept = true
		}

		hasOthers := seen > 0 && !skipped
		if p.Deleted || hasOthers {
			o.differs = true
		}
		if seen > 0 && first >= p.Dense && !g.Sparse() && !batch.View(p.Data).GivenUp() {
			o.forked = true
		}

		if !g.Sparse() || seen <= first || seen >= g.Next { // only after compaction can a later batch fit
			o.heard++
			return nil
		}
		first = seen
	}
}

// write puts the offered batches into the front of a gap, which moves g.First behind them.
func (a *attempt) write(g *patch.Gap, o *offer) (err error) {
	c := a.copy
	if g.Grows(len(o.data)) {
		if err := a.cfg.Store.MayGrow(); err != nil {
			return err
		}
	}

	first, write := g.First, func() error { return c.Files.Write(g, o.data) }
	if c.Log != nil {
		err = c.Log.Restore(a.stretch, write)
	} else {
		err = c.Change(write)
	}
	if err != nil {
		return err
	}

	a.repeats[first]++
	if g.Closed() && g.Torn {
		a.cfg.Log.Info("torn range was completed", "partition", a.place.String(), "last", g.Next-1, "from", o.from)
	} else if !g.Torn {
		a.restored[g.Next] = restoredRange{a.known[g.Next], g.First, c.Files.Path(g), o.from}
		if g.Closed() {
			a.reportHealed(g.Next)
		}
	}
	return nil
}

// giveUp skips an accepted loss of a closed log.
func (a *attempt) giveUp(g *patch.Gap, loss cluster.Loss) error {
	c, first := a.copy, g.First
	if err := c.Change(func() error { return c.Files.GiveUp(g, loss.Next, loss.Epoch) }); err != nil {
		return err
	}

	a.repeats[first]++
	a.known[g.Next] = g.First // GiveUp has moved the gap's front past the skipped offsets
	delete(a.restored, g.Next)
	a.givenUp.Add(1)
	a.remember(status.Finding{Kind: status.KindGivenUp, Text: offsets(first, g.First) + ": given up by an operator"})
	a.cfg.Log.Warn("lost range was given up", "partition", a.place.String(), "first", first, "last", g.First-1)
	return nil
}

// judge decides what becomes of a gap for which no replica has offered a batch.
func (a *attempt) judge(g *patch.Gap, o *offer, listed bool) error {
	committed := g.First < a.copy.Files.High
	switch {
	case g.Doubt && committed && o.forked: // both batches pass their CRC, so only an operator can choose
		a.conclude(Stuck, "another replica has a different batch at "+offsets(g.First, g.Next), manualHelp)
	case o.differs, !committed && o.heard > 0, a.key.Recovering && !a.key.InISR(a.cfg.ID):
		// The other replicas decide: one has other batches or has deleted these, the range is not known to be committed,
		// or an election has gone without this copy.
		a.replace(a.describe(g))
	case len(a.silent) > 0:
		a.awaitSilent(a.describe(g))
	default:
		return a.lose(g, o, listed)
	}
	return nil
}

// lose leaves a gap that no replica can fill to the operator.
func (a *attempt) lose(g *patch.Gap, o *offer, listed bool) error {
	a.conclude(Stuck, a.describe(g)+", nor on any other replica", manualHelp)
	if !listed && o.resumes == g.Next { // otherwise the replica with the shorter gap lists it
		return a.list(g, o.lostTo)
	}
	return nil
}

// list enters the offsets from the gap's front to next as a loss in the partition's key, for an operator to decide on.
func (a *attempt) list(g *patch.Gap, next int64) error {
	epoch, marker, err := a.copy.Files.Assess(g, a.key.LeaderEpoch)
	if err != nil {
		return err
	}

	a.cfg.Log.Error("no replica can read these offsets; see sekali cluster status", "partition", a.place.String(),
		"first", g.First, "last", next-1)
	ctx, done := a.bounded()
	defer done()
	return a.cfg.Agent.ListLoss(ctx, a.tp, cluster.Loss{
		First: g.First, Next: next, Bytes: g.Bytes(), Epoch: epoch,
		Deciding: marker || a.place.Topic == transactionsTopic,
	})
}
