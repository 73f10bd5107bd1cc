package fsck

// A mirror stores what another cluster has accepted, and perhaps compacted, so the rules for a client's batches hold
// only behind the last seal. The local coordinator knows nothing of the transactions before it either.

// suspectsMax bounds the findings that wait for the end of a partition.
const suspectsMax = 1000

// ownDamage is segDamage for a rule that a mirrored batch need not keep.
func (p *partCheck) ownDamage(pos, offset int64, rule, what, help string) {
	if !p.mirrored {
		p.segDamage(pos, offset, rule, what, help)
	} else if len(p.suspects) < suspectsMax {
		p.suspects = append(p.suspects, suspect{p.at, pos, offset, rule, what, help})
	}
}

// suspect is damage, unless its batch turns out to be mirrored.
type suspect struct {
	seg              int
	pos, offset      int64
	rule, what, help string
}

// dropMirrored takes all batches so far as mirrored.
func (p *partCheck) dropMirrored() {
	p.suspects = nil
	p.txns.markers.list = nil
	p.txns.last, p.txns.open = nil, nil
}

// reportSuspects runs when the whole log was read.
func (p *partCheck) reportSuspects() {
	if p.cfg.Mirror != "" {
		p.dropMirrored()
	}

	at := p.at
	for _, s := range p.suspects {
		p.at = s.seg
		p.segDamage(s.pos, s.offset, s.rule, s.what, s.help)
	}
	p.at = at
}
