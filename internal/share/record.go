package share

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
)

// The types of keys in __consumer_offsets. docs/format/consumer-offsets.md has their layout.
const (
	KeyGroup int16 = 1000
	KeyState int16 = 1001
	KeyClaim int16 = 1002
	KeyPage  int16 = 1003

	KeyTickets int16 = 1004
)

// LetterBit is set in the serial of a claim for dead letters, if its records are to be remembered for a redrive.
const LetterBit = 1 << 62

// TrialBit is set in the serial of a trial. That is a claim whose abort fails no delivery: its records stay locked,
// under the same receipts. Several jobs can thus be claimed before it is known that all their outputs can be stored.
const TrialBit = 1 << 61

// ErrRecord is wrapped by the error for a record that cannot be read.
var ErrRecord = errors.New("share: unreadable record")

// Key is the key of a record.
type Key struct {
	Type   int16
	Group  string
	TP           // of all but a group
	Serial int64 // of a claim or page
}

// IsType reports whether keys of this type belong to share groups.
func IsType(keyType int16) bool { return KeyGroup <= keyType && keyType <= KeyTickets }

// IsKey reports whether a key of __consumer_offsets belongs to a share group.
func IsKey(key []byte) bool { return len(key) >= 2 && IsType(int16(be.Uint16(key))) }

// Encode returns the bytes of the key.
func (k Key) Encode() []byte {
	b := appendText(be.AppendUint16(make([]byte, 0, 34+len(k.Group)+len(k.Topic)), uint16(k.Type)), k.Group)
	if k.Type != KeyGroup {
		b = be.AppendUint32(append(appendText(b, k.Topic), k.ID[:]...), uint32(k.Partition))
	}
	if k.Type >= KeyClaim {
		b = be.AppendUint64(b, uint64(k.Serial))
	}
	return b
}

// Decode reads a record for which IsKey holds. The value is a *Group, *State, *Claim, Page or *Tickets, or nil for a
// tombstone.
func Decode(key, value []byte) (k Key, v Value, err error) {
	r := reader{b: key}
	k.Type, k.Group = int16(r.fixed(2)), r.text()
	if k.Type != KeyGroup {
		k.Topic = r.text()
		k.ID = r.id()
		k.Partition = int32(r.fixed(4))
	}
	if k.Type >= KeyClaim {
		k.Serial = int64(r.fixed(8))
	}
	if !r.finished() || !IsType(k.Type) || k.Partition < 0 {
		return k, nil, fmt.Errorf("%w: key of type %d", ErrRecord, k.Type)
	}

	if value == nil {
		return k, nil, nil
	}

	r = reader{b: value}
	version := int64(r.fixed(2))
	newest := bitIf(k.Type == KeyState, heldStateVersion) | bitIf(k.Type == KeyPage, heldVersion) // 0 for the others
	if version > newest {
		return k, nil, fmt.Errorf("%w: value of version %d, the newest known is %d", ErrRecord, version, newest)
	}

	switch k.Type {
	case KeyGroup:
		v = readGroup(&r)
	case KeyState:
		v = readState(&r, k.TP, version)
	case KeyPage:
		if version == heldVersion {
			v = readHeldPage(&r)
		} else {
			v = readPage(&r)
		}
	case KeyTickets:
		v = readTickets(&r)
	default:
		v = readClaim(&r)
	}

	if !r.finished() {
		return k, nil, fmt.Errorf("%w: value of type %d, group %.100q", ErrRecord, k.Type, k.Group)
	}
	return k, v, nil
}

// Value is the value of a record.
type Value interface {
	Encode() []byte
	// Fields calls add for each thing that the value says, for print.
	Fields(add func(name string, value any))
}

// Group is the record that makes a share group exist.
type Group struct {
	// Native tells a mirror, and a coordinator of 0.8.0 or earlier, that the group has Defaults and not Kafka's. This
	// release gives Defaults to every group, and so sets it in each one that it creates or delivers from.
	Native bool
	Joined bool // it has had members
	// Fresh has, for each topic that the group has read, a bit for each partition to which share.auto.offset.reset still
	// applies. Any other partition without a state is new or has lost it, and starts at its beginning. An empty
	// entry, without an id, is the name of a deleted topic that the group holds (HoldSetting).
	Fresh  map[string]Bits
	Strays Strays
}

// Bits is a set of partitions of one topic. It is a value.
type Bits struct {
	ID   [16]byte
	bits string
}

// AllOf returns the set of a topic's partitions.
func AllOf(id [16]byte, partitions int32) Bits {
	b := slices.Repeat([]byte{0xff}, int(partitions/8))
	return Bits{id, string(append(b, 1<<(partitions%8)-1))}
}

// NameOnly reports whether an entry of Group.Fresh is that of a deleted topic.
func (s Bits) NameOnly() bool { return s == Bits{} }

// Has reports whether a partition is in the set.
func (s Bits) Has(n int32) bool { return int(n/8) < len(s.bits) && s.bits[n/8]&(1<<(n%8)) != 0 }

// Without returns the set less one partition.
func (s Bits) Without(n int32) Bits {
	if s.Has(n) {
		b := []byte(s.bits)
		b[n/8] &^= 1 << (n % 8)
		s.bits = string(b)
	}
	return s
}

// Within returns the partitions of s that are also in o.
func (s Bits) Within(o Bits) Bits {
	b, other := []byte(s.bits), make([]byte, len(s.bits))
	copy(other, o.bits)
	for i := range b {
		b[i] &= other[i]
	}
	return Bits{s.ID, string(b)}
}

// Encode implements Value.
func (g *Group) Encode() []byte {
	b := appendNumbers([]byte{0, 0, flags(g.Native, g.Joined)}, int64(len(g.Strays)))
	for _, name := range slices.Sorted(maps.Keys(g.Strays)) {
		b = appendSpanAfter(appendText(b, name), g.Strays[name], 0)
	}

	for _, name := range slices.Sorted(maps.Keys(g.Fresh)) {
		s := g.Fresh[name]
		b = append(appendText(b, name), s.ID[:]...)
		b = append(appendNumbers(b, int64(len(s.bits))), s.bits...)
	}
	return b
}

func readGroup(r *reader) *Group {
	g := &Group{Fresh: map[string]Bits{}, Strays: Strays{}}
	g.Native, g.Joined = r.flags()
	for range r.number(strayTopicsMax + 1) {
		name := r.text()
		g.Strays[name] = r.span(new(int64))
	}

	for r.more() {
		name := r.text()
		g.Fresh[name] = Bits{r.id(), string(r.take(int(r.number(math.MaxInt32))))}
	}
	return g
}

// Fields implements Value.
func (g *Group) Fields(add func(string, any)) {
	add("created_by_take", g.Native)
	add("had_members", g.Joined)
	add("topics", slices.Sorted(maps.Keys(g.Fresh)))
	if len(g.Strays) > 0 {
		add("topics_with_stray_receipts", slices.Sorted(maps.Keys(g.Strays)))
	}
}

// Claim is the record of a transaction's receipts in one partition. Outside a transaction it is a committed one.
type Claim struct {
	Incarnation int64
	Receipts    []Span // disjoint and ascending
}

// Encode implements Value.
func (c *Claim) Encode() []byte {
	b, next := be.AppendUint64(make([]byte, 2, 16+4*len(c.Receipts)), uint64(c.Incarnation)), int64(0)
	for _, s := range c.Receipts {
		b = appendSpanAfter(b, s, next)
		next = s.Last + 1
	}
	return b
}

func readClaim(r *reader) *Claim {
	c := &Claim{Incarnation: int64(r.fixed(8))}
	for next := int64(0); r.more(); {
		c.Receipts = append(c.Receipts, r.span(&next))
	}
	return c
}

// Fields implements Value.
func (c *Claim) Fields(add func(string, any)) {
	add("incarnation", c.Incarnation)
	add("receipts", FormatReceipts(c.Receipts))
}
