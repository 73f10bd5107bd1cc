package replication

// history is the log with which the leader of an epoch began, as the epoch of each record.
type history struct {
	epoch   int8
	records [records]int8
}

// snapshot is an earlier state of the one bad disk.
type snapshot struct {
	taken, restored bool
	node, end       int8
	log             [records]record

	// The receipt of that node, which does not go back with its disk. A good disk always meets its own.
	receiptEpoch, receiptEnd int8
}

// noteReceipt precedes an acknowledgement or a commit. Only a copy that owes no committed record lowers its receipt.
func (s *State) noteReceipt(m Mutant, n int8) {
	me, bad := &s.nodes[n], &s.snapshot
	mayLower := me.view.proven.has(n) || !me.view.isr.has(n) || m == ReceiptLowered
	if bad.taken && bad.node == n && (mayLower || me.durable >= bad.receiptEnd) {
		if bad.receiptEpoch, bad.receiptEnd = 0, me.durable; me.durable > 0 {
			bad.receiptEpoch = me.log[me.durable-1].epoch
		}
	}
}

// winByReceipt elects a member that meets its receipt, without any other copy.
func (s *State) winByReceipt(m Mutant, n int8) bool {
	me, bad := &s.nodes[n], &s.snapshot
	misses := bad.taken && bad.node == n && bad.receiptEnd > 0 &&
		(me.end < bad.receiptEnd || me.log[bad.receiptEnd-1].epoch != bad.receiptEpoch)
	_, agreed := me.agreed(s.key.history)
	return s.forgot == 0 && (!misses || m == ReceiptIgnored) && agreed == me.end && s.prevail(m, n, n)
}

func (s *snapshot) restoredOn(n int8) bool { return s.restored && s.node == n }

func (s *State) takeSnapshot(m Mutant, n int8) bool {
	me := s.nodes[n]
	me.cut(me.durable)
	first := !s.snapshot.taken
	s.snapshot = snapshot{taken: true, node: n, end: me.end, log: me.log}
	s.noteReceipt(m, n)
	return first && s.left.Rollbacks > 0
}

// restore restarts a node with its snapshot. A disk that loses the end of a log is the same case.
func (s *State) restore(m Mutant, n int8) bool {
	me, old := &s.nodes[n], &s.snapshot
	me.log, me.end, me.durable, old.restored = old.log, old.end, old.end, true
	s.left.Faults++
	return old.taken && old.node == n && spend(&s.left.Rollbacks) && s.powerCut(m, n)
}

// blackout cuts the power of all nodes, and the disks of all but one that has every committed record lose their last
// flushed one.
func (s *State) blackout(m Mutant, spared int8) bool {
	for n := range int8(replicas) {
		if me := &s.nodes[n]; n != spared {
			me.cut(max(me.durable-1, 0))
			s.forgot |= only(n)
		}
		s.left.Faults++
		s.powerCut(m, n)
	}
	return s.key.isr.size() > 1 && s.holds(&s.nodes[spared], s.committed) && !s.snapshot.taken && spend(&s.left.Rollbacks)
}

// fence ends a term without a write to the key, as the loss of the leader's live key does. It matters only where copies
// are to be compared.
func (s *State) fence(_ Mutant, n int8) bool {
	led := s.key.leader == n
	s.key.leader = nobody
	return led && s.key.proven != s.key.isr && s.left.Elections > 0
}

func (n *node) historyBefore(epoch int8) history {
	h := history{epoch: epoch}
	_, end := n.endOf(epoch - 1)
	for i := range end {
		h.records[i] = n.log[i].epoch
	}
	return h
}

// agreed returns the last epoch and the end of the part of the log that a history does not contradict.
func (n *node) agreed(h history) (epoch, end int8) {
	for ; end < n.end && (n.log[end].epoch >= h.epoch || n.log[end].epoch == h.records[end]); end++ {
		epoch = n.log[end].epoch
	}
	return epoch, end
}

// needsHistory reports whether a follower has to wait until its leader's history is stored.
func (s *State) needsHistory(m Mutant, leader *node, f int8, prefix bool) bool {
	k := &leader.view
	if k.history.epoch == k.epoch || !k.isr.has(f) {
		return false
	}
	_, agreed := leader.agreed(k.history)
	return !prefix && m != CutBeforeHistory || agreed < leader.end && m != HistoryKept || !s.key.proven.has(f)
}

func (n *node) proposal(proves set) proposal {
	p := proposal{rev: n.view.rev, isr: n.proposed, proves: proves, history: n.historyBefore(n.view.epoch)}
	if proves != 0 {
		p.starts = n.ackedStart
	}
	return p
}

// proposeProofs stores the leader's history if a follower waits for that, and proves the members that have caught up.
func (s *State) proposeProofs(m Mutant, n int8) bool {
	me := &s.nodes[n]
	if me.role != leading || me.proposed != 0 || me.view.rev != s.key.rev {
		return false
	}
	var proves set
	awaited := false
	for f := range int8(replicas) {
		if (me.view.isr &^ me.view.proven).has(f) && me.acked[f] >= max(me.high, me.epochStart) &&
			me.ackedStart[f] == s.nodes[f].start {
			proves |= only(f)
		}
		if trial := *s; s.leaderOf(&s.nodes[f], diverged) == me && !trial.compare(m, f) {
			awaited = true
		}
	}
	me.proposed = me.view.isr
	s.proposals[n] = me.proposal(proves)
	return proves != 0 || awaited
}

// win elects a member that prevails against another, and after a blackout against the third as well. Without one, any
// two members decide whatever power they have lost, which shows that the wait for the third may end if one disk is bad.
func (s *State) win(m Mutant, n, other int8) bool {
	third := 0 + 1 + 2 - n - other
	if trial := *s; s.forgot != 0 && m != SuspectsDecide && s.key.isr.has(third) && !trial.prevail(m, n, third) {
		return false
	}
	if s.forgot == 0 || m == OutsiderIgnored || s.key.isr.has(third) {
		return s.prevail(m, n, other)
	}
	outsider := &s.nodes[third]
	if trial := *s; !trial.prevail(m, n, other) || outsider.view.rev != s.key.rev || outsider.view.leader != nobody {
		return false
	}
	epoch, end := s.nodes[n].agreed(s.key.history)
	_, reach := outsider.agreed(s.key.history)
	if reach <= end || end > 0 && outsider.log[end-1].epoch != epoch {
		return s.prevail(m, n, other)
	}
	s.key.isr |= only(third)
	return reach == outsider.end && s.prevail(m, third, n)
}

// prevail elects a member that has at least what another has. Both know that the partition has no leader, so their logs
// stand still.
func (s *State) prevail(m Mutant, n, other int8) bool {
	k, me, rival := &s.key, &s.nodes[n], &s.nodes[other]
	for _, member := range []*node{me, rival} {
		if member.view.rev != k.rev || member.view.leader != nobody {
			return false
		}
	}
	h := k.history
	if m == HistoryIgnored {
		h = history{}
	}
	epoch, end := me.agreed(h)
	rivalEpoch, rivalEnd := rival.agreed(h)
	// An epoch that only the rival's last record shows need not count.
	overrules := end >= rivalEnd && (rivalEnd < 2 || rival.log[rivalEnd-2].epoch <= epoch)
	behind := epoch < rivalEpoch && !overrules || epoch == rivalEpoch && end < rivalEnd
	if !k.isr.has(other) || behind || me.durable < me.end || !s.appoint(n) {
		return false
	}
	if k.history = me.historyBefore(k.epoch); epoch == rivalEpoch && end == rivalEnd && rival.durable >= end {
		k.proven |= only(other)
	}
	return true
}
