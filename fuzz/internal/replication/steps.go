package replication

// Step is one thing that a node or the controller can do. It reports false if it is not possible in the state, which
// may then be half changed.
type Step struct {
	Name string
	Do   func(*State, Mutant) bool
}

// Steps lists every step for every node.
func Steps() []Step {
	var all []Step
	for n := range int8(replicas) {
		add := func(name string, do func(*State, Mutant, int8) bool) {
			all = append(all, Step{string('A'+rune(n)) + " " + name, func(s *State, m Mutant) bool { return do(s, m, n) }})
		}
		add("learns the key", (*State).learn)
		add("appends", (*State).write)
		add("flushes", (*State).flush)
		add("takes the prefix test", (*State).compare)
		add("copies", (*State).copy)
		add("sends an acknowledgement", (*State).acknowledge)
		add("has its acknowledgement delivered", (*State).deliver)
		add("commits", (*State).commit)
		add("confirms its leadership", (*State).confirm)
		add("has its proposal applied", (*State).apply)
		add("is elected", (*State).elect)
		add("loses power", (*State).powerCut)
		add("reopens its log", (*State).reopen)
		add("gives up its copy", (*State).giveUp)
		add("is fenced", (*State).fence)
		add("has a snapshot taken", (*State).takeSnapshot)
		add("returns with the snapshot", (*State).restore)
		add("wins by its receipt", (*State).winByReceipt)
		add("is spared in a blackout", (*State).blackout)
		add("proposes its history and proofs", (*State).proposeProofs)
		for other := range int8(replicas) {
			if other != n {
				add("proposes to add or remove "+string('A'+rune(other)),
					func(s *State, m Mutant, n int8) bool { return s.propose(m, n, other) })
				add("wins against "+string('A'+rune(other)),
					func(s *State, m Mutant, n int8) bool { return s.win(m, n, other) })
			}
		}
	}
	return all
}

// spend takes one from a budget.
func spend(left *int8) bool {
	*left--
	return *left >= 0
}

// learn brings a node's view up to date. It may skip any number of revisions.
func (s *State) learn(m Mutant, n int8) bool {
	me, k := &s.nodes[n], s.key
	before := *me
	if me.view.epoch != k.epoch || k.leader == nobody {
		me.resign()
	}
	if me.view.rev != k.rev {
		me.proposed = 0
	}
	me.view = k
	switch {
	case me.role != none || k.leader == nobody:
	case k.leader != n && m == NoPrefixTest:
		me.role = following
	case k.leader != n:
		me.role = diverged
	case (k.leaderStart == me.start || m == RestartResumes) && (k.epoch != me.barred || m == ReopenResumes):
		me.role, me.epochStart, me.acked = leading, me.end, [replicas]int8{nobody, nobody, nobody}
	}
	return *me != before
}

func (s *State) write(_ Mutant, n int8) bool {
	me := &s.nodes[n]
	if me.role != leading || me.end == records || !spend(&s.left.Writes) {
		return false
	}
	me.log[me.end] = record{me.view.epoch, s.left.Writes}
	me.end++
	return true
}

func (s *State) flush(_ Mutant, n int8) bool {
	me := &s.nodes[n]
	moved := me.durable < me.end
	me.durable = me.end
	return moved
}

// leaderOf is the node that serves a follower: the leader of the same epoch.
func (s *State) leaderOf(f *node, want role) *node {
	if f.role != want {
		return nil
	}
	if l := &s.nodes[f.view.leader]; l.role == leading && l.view.epoch == f.view.epoch {
		return l
	}
	return nil
}

func (s *State) compare(m Mutant, n int8) bool {
	me := &s.nodes[n]
	leader := s.leaderOf(me, diverged)
	if leader == nil {
		return false
	}
	last, _ := me.endOf(me.view.epoch)
	epoch, end := leader.endOf(last)
	prefix := epoch == last && me.end <= end
	if s.needsHistory(m, leader, n, prefix) {
		return false
	}
	if prefix {
		// A new session voids the acknowledgements of earlier ones.
		if leader.acked[n] = nobody; s.acks[n].epoch == me.view.epoch {
			s.acks[n] = ack{}
		}
		me.role = following
		return true
	}
	_, own := me.endOf(epoch)
	if me.cut(min(end, own)); me.end < me.high {
		s.broken = "a log is cut below its high watermark"
	}
	return true
}

// copy takes the leader's next record, flushed there or not, and its high watermark.
func (s *State) copy(_ Mutant, n int8) bool {
	me := &s.nodes[n]
	leader := s.leaderOf(me, following)
	if leader == nil {
		return false
	}
	before := *me
	if me.end < leader.end {
		me.log[me.end] = leader.log[me.end]
		me.end++
	}
	me.high = max(me.high, min(leader.high, me.durable))
	return *me != before
}

func (s *State) acknowledge(m Mutant, n int8) bool {
	me := &s.nodes[n]
	a := ack{true, me.view.leader, me.view.epoch, me.durable, me.start}
	if m == AckUnflushed {
		a.offset = me.end
	}
	if leader := s.leaderOf(me, following); leader == nil || s.acks[n] == a || leader.acked[n] == a.offset {
		return false
	}
	s.acks[n] = a
	s.noteReceipt(m, n)
	return true
}

func (s *State) deliver(m Mutant, n int8) bool {
	a := s.acks[n]
	s.acks[n] = ack{}
	if leader := &s.nodes[a.to]; a.sent && leader.role == leading && (leader.view.epoch == a.epoch || m == OldAckCounts) {
		leader.acked[n], leader.ackedStart[n] = a.offset, a.start
	}
	return a.sent
}

// maximal is the ISR that a leader must wait for.
func (n *node) maximal(m Mutant) set {
	switch {
	case m == ShrinkCountsEarly && n.proposed != 0:
		return n.proposed
	case m == ExpandCountsLate:
		return n.view.isr
	}
	return n.view.isr | n.proposed
}

func (s *State) commit(m Mutant, n int8) bool {
	me := &s.nodes[n]
	if me.role != leading || me.view.isr.size() < floor && m != NoFloor {
		return false
	}
	high, copies := me.durable, 0
	for f := range int8(replicas) {
		if me.maximal(m).has(f) {
			copies++
			if f != n {
				high = min(high, me.acked[f])
			}
		}
	}
	if high <= me.high {
		return false
	}
	me.high = high
	s.noteReceipt(m, n)
	if high > s.committed {
		copy(s.history[s.committed:high], me.log[s.committed:high])
		s.committed, s.commitEpoch = high, max(s.commitEpoch, me.view.epoch)
		if copies < floor {
			s.broken = "a record is committed on one disk"
		}
	}
	return true
}

// confirm is the round that a coordinator passes before it responds from memory. It changes the state only if it is
// wrong.
func (s *State) confirm(m Mutant, n int8) bool {
	me := &s.nodes[n]
	if me.role != leading || s.commitEpoch <= me.view.epoch {
		return false
	}
	for f := range int8(replicas) {
		if other := &s.nodes[f]; me.maximal(m).has(f) && (other.role == none || other.view.epoch != me.view.epoch) {
			return false
		}
	}
	s.broken = "leadership is confirmed although a later leader has committed"
	return true
}

// propose removes a follower from the ISR if it is a member, and else adds it.
func (s *State) propose(m Mutant, n, f int8) bool {
	me := &s.nodes[n]
	if me.role != leading || me.proposed != 0 || !spend(&s.left.Proposals) {
		return false
	}
	switch at := me.acked[f]; {
	case me.view.isr.has(f):
		if me.view.isr.size() <= floor && m != NoFloor {
			return false
		}
	case at == nobody, at < me.high && m != AdmitBelowHigh, at < me.epochStart && m != AdmitBelowStart:
		return false
	}
	me.proposed = me.view.isr ^ only(f)
	s.proposals[n] = me.proposal(only(f) & me.proposed)
	return true
}

func (s *State) apply(m Mutant, n int8) bool {
	p := s.proposals[n]
	s.proposals[n] = proposal{}
	if p.isr != 0 && (p.rev == s.key.rev || m == CompareLeaderOnly && s.key.leader == n) {
		s.key.rev++
		for f := range int8(replicas) {
			if p.proves.has(f) && p.starts[f] != s.nodes[f].start && m != ProofOfOldRun {
				p.proves, p.isr = p.proves&^only(f), p.isr&^(only(f)&^s.key.isr)
			}
		}
		s.key.isr, s.key.proven, s.key.history = p.isr, (s.key.proven|p.proves)&p.isr, p.history
	}
	return p.isr != 0
}

// elect needs no suspicion: any proven member may be chosen at any moment.
func (s *State) elect(m Mutant, n int8) bool {
	return (s.key.proven.has(n) || s.key.isr == only(n) || m == OneCopyDecides) && s.appoint(n)
}

// appoint makes a member the leader. The old one leaves the ISR down to the floor.
func (s *State) appoint(n int8) bool {
	k := &s.key
	if !k.isr.has(n) || !spend(&s.left.Elections) {
		return false
	}
	if k.leader != nobody && k.leader != n && k.isr.size() > floor {
		k.isr &^= only(k.leader)
	}
	k.rev, k.epoch, k.leader, k.leaderStart = k.rev+1, k.epoch+1, n, s.nodes[n].start
	k.proven = (k.proven | only(n)) & k.isr
	return true
}

// open is what recovery leaves of a log: its flushed records, and no role.
func (s *State) open(m Mutant, me *node) bool {
	me.cut(me.durable)
	me.resign()
	if m == MarkPassesHigh {
		me.high = me.durable
	}
	return spend(&s.left.Faults)
}

func (s *State) powerCut(m Mutant, n int8) bool {
	me := &s.nodes[n]
	if me.start++; m != ProofOutlivesRun {
		s.key.proven &^= only(n)
	}
	me.view = s.key // a start reads the latest metadata
	me.high = 0     // the filed mark lags
	return s.open(m, me)
}

func (s *State) reopen(m Mutant, n int8) bool {
	me := &s.nodes[n]
	if me.role == leading {
		me.barred = me.view.epoch
	}
	return s.open(m, me)
}

func (s *State) giveUp(m Mutant, n int8) bool {
	k, me := &s.key, &s.nodes[n]
	if k.isr == only(n) || s.forgot != 0 || s.snapshot.taken && s.snapshot.node != n { // only one disk is bad
		return false
	}
	if !s.snapshot.taken {
		s.left.Rollbacks = 0
	}
	k.rev++
	if m != LostCopyStays {
		k.isr, k.proven = k.isr&^only(n), k.proven&^only(n)
	}
	if m != LostCopyKeepsTerm || k.leader == n {
		k.epoch++
	}
	if k.leader == n {
		k.leader = nobody
	}
	me.cut(0)
	me.resign()
	me.high, me.view = 0, *k
	return spend(&s.left.Faults)
}
