package transactions

// The producer's requests to a coordinator are retried at any coordinator, but do not outlive their transaction: the
// older protocol has no defence against that. Its batches do.

// send puts the transaction's batch on its way. Under the older protocol the partition is registered first.
func (s *State) send(Mutant) bool {
	p := &s.producer
	if p.phase != beginning {
		return false
	}
	if !s.left.TV2 {
		if c := &s.coordinators[s.term]; c.status != ongoing || c.epoch != p.epoch || !c.committed() {
			return s.register(p.txn, p.epoch)
		}
	}
	p.phase, p.batches[p.txn] = sending, p.epoch
	return true
}

func (s *State) acknowledge(Mutant) bool {
	p, l := &s.producer, &s.leaders[s.epoch]
	if p.phase != sending || !l.holds(p.txn, l.high) {
		return false
	}
	p.phase = sent
	return true
}

func (p *producer) choose(commit bool) bool {
	switch {
	case p.phase == sent && commit:
		p.phase = committing
	case p.phase == sent:
		p.phase = aborting
	case p.phase == sending && !commit:
		p.phase = abandoning
	default:
		return false
	}
	return true
}

// next begins the next transaction, if there is one.
func (p *producer) next(epoch int8) {
	if p.txn+1 == txns {
		p.phase = stopped
		return
	}
	p.phase, p.txn, p.epoch = beginning, p.txn+1, epoch
}

// raise is InitProducerId, with its response.
func (s *State) raise(Mutant) bool {
	p, c := &s.producer, &s.coordinators[s.term]
	switch {
	case p.phase != raising || !c.loaded:
		return false
	case c.status == complete && c.epoch == p.epoch:
		return s.write(entry{epoch: p.epoch + 1})
	case c.status == empty && c.committed():
		p.next(c.epoch)
		return true
	}
	return false
}

// endTxn is EndTxn at a coordinator, which decides the transaction or responds from memory.
func (s *State) endTxn(m Mutant, term int8) bool {
	p, c := &s.producer, &s.coordinators[term]
	if p.phase < committing || p.phase > abandoning || !c.loaded {
		return false
	}
	commit, after := p.phase == committing, p.epoch
	if s.left.TV2 {
		after++
	}
	idle := c.status == empty || c.status == complete
	switch {
	case c.epoch == p.epoch && c.status == ongoing:
		return term == s.term && s.write(entry{prepared, commit, after, p.txn})
	case c.epoch == p.epoch && idle && s.left.TV2 && !commit: // nothing was registered
		return term == s.term && s.write(entry{complete, false, after, p.txn})
	case c.epoch == p.epoch && c.status == prepared && s.left.TV2: // the transaction before has not ended
		return false
	case !c.committed() && (c.status != complete || !s.decided(c.txn, c.commit)):
		return false
	case s.commitTerm > term && m != NoConfirm:
		return false
	case c.epoch == after && c.status >= prepared && c.commit == commit:
		s.ended(commit, after)
	default:
		if p.phase = stopped; s.last(s.high).epoch == p.epoch {
			s.broken = "a producer that is not fenced gets a fatal error"
		}
	}
	return true
}

// ended is a successful response to EndTxn.
func (s *State) ended(commit bool, epoch int8) {
	p := &s.producer
	if commit && !s.decided(p.txn, true) {
		s.broken = "a commit is acknowledged that was not decided"
	}
	if p.phase == abandoning && !s.left.TV2 {
		p.phase = raising
		return
	}
	p.next(epoch)
}
