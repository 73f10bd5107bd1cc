package tierformat

import (
	"slices"
	"sort"
)

const manifestMagic = "SKTIERM1"

// Manifest lists the objects that hold the offsets [Start, End) of a partition, in order and without a gap.
type Manifest struct {
	ID         ID
	Start, End int64
	Nonce      uint64 // gives each attempt a hash, and so a name, of its own (B3)
	Objects    []Object
	Epochs     []Epoch
}

// Object describes the batches with the offsets [From, Next), and their index.
type Object struct {
	From, Next int64
	Seq        int64
	Tag        uint64
	Size       int64
	MaxTime    int64 // of its records, or -1
	Written    int64 // the wall time from which retention counts
	IndexSize  int64
	IndexHash  uint64
	GivenUp    bool // a repair has discarded some of its records
	Cut        bool // it also has batches at or above Next, which do not count
}

// Epoch is the leader epoch of the batches from Start on, or -1 if that is unknown.
type Epoch struct {
	Epoch int32
	Start int64
}

// Log returns the name of the batches.
func (o Object) Log(id ID) string { return Name{id, LogSuffix, o.From, o.Seq, o.Tag}.String() }

// Index returns the name of the index.
func (o Object) Index(id ID) string { return Name{id, IndexSuffix, o.From, o.Seq, o.Tag}.String() }

// Extent gives a cut object no bytes, since retention must not count an offset twice.
func (o Object) Extent() Extent {
	if o.Cut {
		o.Size = 0
	}
	return Extent{o.Next, o.Size, o.Written}
}

// Overlap returns the objects with offsets in [from, to), without copying them.
func (m Manifest) Overlap(from, to int64) []Object {
	if from >= to {
		return nil
	}
	rest := m.Objects[sort.Search(len(m.Objects), func(i int) bool { return m.Objects[i].Next > from }):]
	return rest[:sort.Search(len(rest), func(i int) bool { return rest[i].From >= to })]
}

// Within returns a copy that has only the offsets in [start, end).
func (m Manifest) Within(start, end int64) Manifest {
	start = max(start, m.Start)
	end = max(start, min(end, m.End))
	out := Manifest{ID: m.ID, Start: start, End: end, Objects: slices.Clone(m.Overlap(start, end))}
	if len(out.Objects) == 0 {
		return out
	}

	if last := &out.Objects[len(out.Objects)-1]; last.Next > end {
		last.Next, last.Cut = end, true
	}
	for _, e := range m.Epochs {
		if e.Start < end {
			out.BeginEpoch(e.Epoch, max(e.Start, start))
		}
	}
	return out
}

// BeginEpoch sets the epoch from an offset on, which is not below that of an earlier call.
func (m *Manifest) BeginEpoch(epoch int32, start int64) {
	if n := len(m.Epochs); n > 0 && m.Epochs[n-1].Start == start {
		m.Epochs = m.Epochs[:n-1]
	}
	if m.EpochAt(start) != epoch {
		m.Epochs = append(m.Epochs, Epoch{epoch, start})
	}
}

// EpochAt returns the leader epoch of an offset, or -1.
func (m Manifest) EpochAt(offset int64) int32 {
	if i := sort.Search(len(m.Epochs), func(i int) bool { return m.Epochs[i].Start > offset }); i > 0 {
		return m.Epochs[i-1].Epoch
	}
	return -1
}

// Encode returns the content of the object.
func (m Manifest) Encode() []byte {
	return encode(manifestMagic, m.ID, m.Start, m.End, m.Nonce,
		uint32(len(m.Objects)), m.Objects, uint32(len(m.Epochs)), m.Epochs)
}

// DecodeManifest verifies a page, or a root without pages, against the name that it has in the bucket.
func DecodeManifest(name string, b []byte) (m Manifest, err error) {
	n, ok := ParseName(name)
	if !ok || !m.decode(newDecoder(b, manifestMagic, n.Tag), n.ID) {
		return Manifest{}, damaged(name)
	}
	return m, nil
}

// decode reads all that follows the magic.
func (m *Manifest) decode(d *decoder, id ID) (ok bool) {
	d.read(&m.ID, &m.Start, &m.End, &m.Nonce)
	m.Objects, m.Epochs = readList[Object](d), readList[Epoch](d)
	return d.done() && m.ID == id && m.valid()
}

func (m Manifest) valid() bool {
	next := m.Start
	for i, o := range m.Objects {
		// Only the first object may begin below the offset that is due.
		continues := o.From == next || (i == 0 && o.From < next)
		if o.From < 0 || !continues || o.Next <= next || min(o.Size, o.IndexSize) < 0 {
			return false
		}
		next = o.Next
	}

	for i := 1; i < len(m.Epochs); i++ {
		if m.Epochs[i].Start <= m.Epochs[i-1].Start {
			return false
		}
	}
	return m.Start >= 0 && next == m.End
}
