package transactions

func (s *State) commitLog(Mutant) bool {
	l := &s.leaders[s.epoch]
	moved := l.high < l.end
	l.high = l.end
	return moved
}

// moveLeader elects a replica that has the uncommitted tail, or one that lacks it. It remembers no Prepare.
func (s *State) moveLeader(keep bool) bool {
	old := &s.leaders[s.epoch]
	if !spend(&s.left.Leaders) || !keep && old.high == old.end {
		return false
	}
	l := leader{log: old.log, end: old.end, high: old.high, term: s.term, prepare: nothing}
	if !keep {
		clear(l.log[l.high:])
		l.end = l.high
	}
	s.epoch++
	s.leaders[s.epoch] = l
	return true
}

// takes reports whether a batch was sent and is neither fenced nor a duplicate.
func (s *State) takes(l *leader, txn int8) bool {
	known, _ := l.producer()
	return s.producer.batches[txn] >= known && !l.holds(txn, l.end)
}

// receive appends a batch whose transaction is open in the log, and else takes a guard and asks a coordinator.
func (s *State) receive(m Mutant, txn int8) bool {
	l, v := &s.leaders[s.epoch], &s.verifications[s.epoch][txn]
	if !s.takes(l, txn) {
		return false
	}
	if known, open := l.producer(); open && known == s.producer.batches[txn] || m == Unverified {
		return l.append(record{epoch: s.producer.batches[txn], txn: txn})
	}
	if v.guarded {
		return false
	}
	*v = verification{asked: true, guarded: true}
	return true
}

// admit appends a batch after the response to the verification that was asked for under a leader epoch.
func (s *State) admit(m Mutant, epoch, txn int8) bool {
	l, v := &s.leaders[s.epoch], &s.verifications[epoch][txn]
	switch {
	case !v.granted || !v.guarded || !s.takes(l, txn) || epoch != s.epoch && m != VerifiedForEver:
		return false
	case v.at <= l.prepare && m != StaleVerification:
		*v = verification{asked: true, guarded: true}
		return true
	}
	return l.append(record{epoch: s.producer.batches[txn], txn: txn})
}

// deliverMarker gives one copy of a marker to the leader that it names, deposed or not. The response to a marker that
// is written goes to a later copy.
func (s *State) deliverMarker(m Mutant, term, txn, epoch int8) bool {
	k := &s.markers[term][txn][epoch]
	if m == AnyLeaderEpoch {
		epoch = s.epoch
	}
	l := &s.leaders[epoch]
	known, open := l.producer()
	acknowledge := func() bool {
		news := !k.acknowledged && term == s.term
		k.acknowledged = true
		return news
	}
	switch {
	case !k.sent, k.prepare < l.prepare && m != LowerWritten:
		return false
	case k.prepare == l.prepare && (m != EqualWritten || !open):
		return (l.markerEnd <= l.high || m == EqualAnsweredEarly) && acknowledge()
	case k.epoch < known, s.left.TV2 && open && k.epoch == known: // the partition knows a newer producer epoch
		return acknowledge()
	case m == HigherSkipped && !open && l.end == l.high:
		l.prepare, l.markerEnd = k.prepare, l.end
	case epoch < s.epoch || !l.append(record{marker: true, commit: k.commit, epoch: k.epoch}):
		return false
	default:
		l.prepare, l.markerEnd = max(l.prepare, k.prepare), l.end
	}
	for i := range s.verifications[epoch] {
		s.verifications[epoch][i].guarded = false
	}
	return true
}
