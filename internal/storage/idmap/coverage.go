package idmap

// Coverage says which of its log's ids a table has. A table cannot take back what it has forgotten, so this is the
// least that its settings have asked for since it was built from the log.
type Coverage struct {
	WindowMs int64 // it has the ids that arrived within this time; 0: not known
	Limited  bool  // a limit on the number of ids may have left out some of those
}

// Intersect returns the coverage of a table that has lived under both.
func (c Coverage) Intersect(other Coverage) Coverage {
	return Coverage{min(c.WindowMs, other.WindowMs), c.Limited || other.Limited}
}

// asDates returns the form in which a file has its coverage: two dates without entries, which hold the halves of the
// window. Releases up to 0.6.0 read past them and write none, so the file needs no new version, and the coverage does
// not outlive a table that such a release has changed.
func (c Coverage) asDates() []Run {
	if c.WindowMs == 0 {
		return nil
	}
	return []Run{
		{Stamp: Stamp{Second: uint32(c.WindowMs >> 32)}},
		{Stamp: Stamp{Second: uint32(c.WindowMs), Guessed: c.Limited}},
	}
}

// cutCoverage takes what asDates has made from the front of a file's dates.
func cutCoverage(dates []Run) (c Coverage, rest []Run) {
	if len(dates) < 2 || len(dates[0].Entries)+len(dates[1].Entries) > 0 || dates[0].Guessed {
		return Coverage{}, dates
	}

	c = Coverage{int64(dates[0].Second)<<32 | int64(dates[1].Second), dates[1].Guessed}
	if c.WindowMs <= 0 {
		return Coverage{}, dates
	}
	return c, dates[2:]
}
