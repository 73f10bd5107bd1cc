package transactions

func (c *coordinator) committed() bool { return c.at < c.high }

// write appends to the journal. Only the present coordinator does: what a deposed one appends never commits.
func (s *State) write(e entry) bool {
	c := &s.coordinators[s.term]
	if !c.loaded || s.end == journalSize {
		return false
	}
	s.journal[s.end], c.entry, c.at = e, e, s.end
	s.end++
	return true
}

func (s *State) commitJournal(Mutant) bool {
	if s.high == s.end {
		return false
	}
	s.high, s.commitTerm, s.coordinators[s.term].high = s.end, s.term, s.end
	return true
}

// moveCoordinator elects a replica that has the uncommitted tail, or one that lacks it.
func (s *State) moveCoordinator(keep bool) bool {
	if !spend(&s.left.Coordinators) || !keep && s.high == s.end {
		return false
	}
	if !keep {
		clear(s.journal[s.high:])
		s.end = s.high
	}
	s.coordinators[s.term].horizon = s.epoch
	s.term++
	s.coordinators[s.term].addressed = s.epoch
	return true
}

func (s *State) load(m Mutant) bool {
	c, end := &s.coordinators[s.term], s.end
	switch {
	case c.loaded:
		return false
	case m == LoadsBelowStart:
		end = max(s.high-1, 0)
	case s.high < s.end && m != LoadsTail:
		return false
	}
	c.loaded, c.entry, c.at, c.high = true, s.last(end), end-1, end
	return true
}

// register begins a transaction at the present coordinator.
func (s *State) register(txn, epoch int8) bool {
	c := &s.coordinators[s.term]
	return c.epoch == epoch && (c.status == empty || c.status == complete) && s.write(entry{ongoing, false, epoch, txn})
}

func (s *State) timeOut(Mutant) bool {
	c := &s.coordinators[s.term]
	return c.status == ongoing && spend(&s.left.Timeouts) && s.write(entry{prepared, false, c.epoch + 1, c.txn})
}

// rewrite appends the entry again, as is done to keep the journal short. A successor loads it at the new offset.
func (s *State) rewrite(m Mutant) bool {
	c := &s.coordinators[s.term]
	at := c.at
	if c.status != ongoing && c.status != prepared || !spend(&s.left.Rewrites) || !s.write(c.entry) {
		return false
	}
	if c.status == prepared && m != MarkerOffsetMoves {
		c.at = at
	}
	return true
}

// verify responds to a leader's request. Under the newer protocol the request registers the partition.
func (s *State) verify(m Mutant, term, epoch, txn int8) bool {
	c, v := &s.coordinators[term], &s.verifications[epoch][txn]
	if !v.asked || !c.loaded || term < s.leaders[epoch].term && m != AsksOlderThanView {
		return false
	}
	producerEpoch := s.producer.batches[txn]
	if c.status != ongoing || c.epoch != producerEpoch {
		return s.left.TV2 && term == s.term && s.register(txn, producerEpoch)
	}
	if !c.committed() && m != VerifiedEarly || v.granted {
		return false
	}
	v.granted, v.at = true, c.at
	return true
}

// sendMarker addresses a leader epoch of the coordinator's view, which may have advanced.
func (s *State) sendMarker(m Mutant, term, epoch int8) bool {
	c, horizon := &s.coordinators[term], s.epoch
	if term < s.term && m != DeposedSeesLeader {
		horizon = c.horizon
	}
	if c.status != prepared || !c.committed() && m != MarkerBeforeCommit || epoch < c.addressed || epoch > horizon {
		return false
	}
	k := &s.markers[term][c.txn][epoch]
	if k.sent && k.prepare == c.at {
		return false
	}
	c.addressed, k.sent, k.commit, k.epoch, k.prepare = epoch, true, c.commit, c.epoch, c.at
	return true
}

// finish takes the response to a marker and completes the transaction.
func (s *State) finish(m Mutant, term, epoch int8) bool {
	c := &s.coordinators[term]
	if term != s.term || c.status != prepared || epoch != c.addressed && m != OldResponseCounts {
		return false
	}
	k := &s.markers[term][c.txn][epoch]
	rejected := k.sent && epoch < s.epoch
	return (k.acknowledged || rejected && m == GivesUp) && s.write(entry{complete, c.commit, c.epoch, c.txn})
}
