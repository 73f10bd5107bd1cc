package idmap

import "encoding/binary"

const (
	runInfoBytes = 64
	markBytes    = 41

	// runIDsMax keeps the sizes that follow from a RunInfo far from overflowing.
	runIDsMax = 1 << 44
)

// RunInfo is what the newest file says of a run on disk.
type RunInfo struct {
	Number      int64  // in its name
	Secret      uint64 // odd; orders the entries, and is the same in runs that can be merged
	IDs, Pages  int64
	Low, High   int64  // the lowest and the highest offset
	First, Last uint32 // the earliest and the latest date
	Serial      int64  // of the last Move whose ids it holds
}

// Plausible reports whether a run can have these figures.
func (i *RunInfo) Plausible() bool {
	sized := 0 < i.IDs && i.IDs <= runIDsMax && 0 < i.Pages && i.Pages <= i.IDs
	return sized && i.Number >= 0 && i.Secret%2 == 1 && 0 <= i.Low && i.Low <= i.High
}

// appendListing appends the part that version 2 adds to the newest file.
func (f *File) appendListing(b []byte) []byte {
	be := binary.BigEndian
	b = be.AppendUint32(b, uint32(len(f.Listed)))
	for _, r := range f.Listed {
		b = appendNumbers(b, r.Number, int64(r.Secret), r.IDs, r.Pages, r.Low, r.High, r.Serial)
		b = be.AppendUint32(be.AppendUint32(b, r.First), r.Last)
	}

	b = be.AppendUint32(b, uint32(len(f.Marks)))
	for _, m := range f.Marks {
		b = appendNumbers(b, m.Count, m.Low, m.High, m.Serial)
		b = appendFlag(be.AppendUint32(be.AppendUint32(b, m.Since), m.Second), m.Guessed)
	}
	return b
}

func appendNumbers(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	return b
}

// listing reads what appendListing has written.
func (r *reader) listing(f *File) {
	long := func() int64 { return int64(r.number(8)) }
	second := func() uint32 { return uint32(r.number(4)) }

	for n := r.count(runInfoBytes); n > 0; n-- {
		run := RunInfo{Number: long(), Secret: r.number(8), IDs: long(), Pages: long(),
			Low: r.offset(f.End), High: r.offset(f.End), Serial: long(), First: second(), Last: second()}
		f.Listed = append(f.Listed, run)
		r.bad = r.bad || !run.Plausible() || run.Secret != f.Listed[0].Secret
	}

	for n := r.count(markBytes); n > 0; n-- {
		m := Mark{Count: long(), Low: r.offset(f.End), High: r.offset(f.End), Serial: long(),
			Since: second(), Stamp: Stamp{second(), r.flag()}}
		f.Marks = append(f.Marks, m)
		r.bad = r.bad || m.Count <= 0 || m.Count > runIDsMax || m.Low > m.High
	}

	r.bad = r.bad || !f.Newest || len(f.Listed) == 0 || len(f.Full) > 0
}
