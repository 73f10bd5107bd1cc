// Package metacheck verifies the files of an etcd member without running etcd, whose database has no checksums.
//
// Every write ends with a hidden key whose value is a Seal. It holds a checksum of that write, and the digest of the
// whole store as the writer had it in memory. A member's own seals therefore cover every key, whoever wrote it, and
// those of other members show whether they share one history. Revisions here are etcd's.
package metacheck

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc64"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
)

// The keys in etcd, in ascending order. All from HiddenStart on are hidden from the store's users.
const (
	KeyPrefix   = "k/"
	HiddenStart = "k0"
	StartPrefix = "s/" // put by the first write of a process
	SlotPrefix  = "w/" // put last by every write
	HiddenEnd   = "w0"
)

var table = crc64.MakeTable(crc64.ECMA)

func checksum(key, value []byte, numbers ...int64) uint64 {
	head := binary.BigEndian.AppendUint64(make([]byte, 0, 32), uint64(len(key)))
	for _, n := range numbers {
		head = binary.BigEndian.AppendUint64(head, uint64(n))
	}
	return crc64.Update(crc64.Update(crc64.Checksum(head, table), table, key), table, value)
}

// Sum is the checksum of a stored key. The digest of a store is the sum over its keys.
func Sum(kv *mvccpb.KeyValue) uint64 {
	return checksum(kv.Key, kv.Value, kv.ModRevision, kv.CreateRevision, kv.Version)
}

// Tally keeps the digest of a store through its changes. The zero value is an empty store.
type Tally struct {
	Digest uint64
	sums   map[string]uint64
}

// Apply counts a put or a deletion.
func (t *Tally) Apply(kv *mvccpb.KeyValue, deleted bool) {
	t.Digest -= t.sums[string(kv.Key)]
	if deleted {
		delete(t.sums, string(kv.Key))
		return
	}

	if t.sums == nil {
		t.sums = map[string]uint64{}
	}
	sum := Sum(kv)
	t.sums[string(kv.Key)] = sum
	t.Digest += sum
}

// Ops is the checksum of one write. Deletions count apart, since that of a missing key leaves no trace.
type Ops struct{ Puts, Deletions, Deleted uint64 }

// Add counts a put or a deletion.
func (o *Ops) Add(key, value []byte, deleted bool) {
	if deleted {
		o.Deletions += checksum(key, nil)
		o.Deleted++
	} else {
		o.Puts += checksum(key, value)
	}
}

// explains reports whether a write with this checksum can have left the stored one. That may lack deletions.
func (o Ops) explains(stored Ops) bool {
	deletedFewer := o.Puts == stored.Puts && stored.Deleted < o.Deleted
	return o == stored || deletedFewer
}

// MovedKey, after KeyPrefix, is put before the address of a member changes. From then on seals do not vouch for the
// addresses in etcd's list of members: the nodes dial those of their roster, which is sealed like any key.
const MovedKey = "moved"

// Members is the checksum of etcd's members. Places has their names in its lower half, and adds their addresses in the
// upper.
type Members struct{ IDs, Places uint64 }

// SumMembers does not depend on the order.
func SumMembers(all []*membership.Member) (sum Members) {
	for _, m := range all {
		sum.IDs += checksum(nil, nil, int64(m.ID))
		sum.Places += checksum([]byte(m.Name), nil, int64(m.ID))
		sum.Places += checksum(nil, []byte(strings.Join(m.PeerURLs, ",")), int64(m.ID)) << 32
	}
	return sum
}

// Seal is what a write says about itself and the store.
type Seal struct {
	Token   [16]byte // random; tells the write from any other
	Writer  uint64   // the member's id
	Rev     int64    // at which the writer saw Digest
	Digest  uint64
	Members Members
	Ops     Ops // without the slot itself
}

// sealBytes is the size of a Seal. A later version may add fields between it and the checksum.
const sealBytes = 80

// Encode returns the value of a slot.
func (s Seal) Encode(slot []byte) []byte {
	b, _ := binary.Append(nil, binary.BigEndian, s) // all fields have a fixed size
	return binary.BigEndian.AppendUint64(b, checksum(slot, b))
}

// IsSlot reports whether a key ends a write.
func IsSlot(key []byte) bool { return strings.HasPrefix(string(key), SlotPrefix) }

// ReadSeal returns nil for a key without one: a rejected write has none, nor has that of an earlier version.
func ReadSeal(kv *mvccpb.KeyValue) (*Seal, error) {
	end := len(kv.Value) - crc64.Size
	if end < sealBytes || !IsSlot(kv.Key) {
		return nil, nil
	}
	if binary.BigEndian.Uint64(kv.Value[end:]) != checksum(kv.Key, kv.Value[:end]) {
		return nil, fmt.Errorf("the seal of revision %d has a wrong checksum", kv.ModRevision)
	}

	var s Seal
	_, err := binary.Decode(kv.Value, binary.BigEndian, &s)
	return &s, err
}

// Claim is the content of a member at one revision, for another to look up in its history.
type Claim struct {
	Rev    int64    `json:"revision"`
	Digest uint64   `json:"digest"`
	Hidden []uint64 `json:"hidden"` // the Sum of each hidden key, ascending
}

// NewClaim takes the hidden keys at that revision.
func NewClaim(rev int64, digest uint64, hidden []*mvccpb.KeyValue) Claim {
	c := Claim{Rev: rev, Digest: digest}
	for _, kv := range hidden {
		c.Hidden = append(c.Hidden, Sum(kv))
	}
	slices.Sort(c.Hidden)
	return c
}

// Lacks reports whether a later state has a hidden key that the claim should have and does not. Two histories part at
// the start of a process, whose key stays; so this tells them apart after the claim's revision has been compacted.
func (c Claim) Lacks(hidden []*mvccpb.KeyValue) bool {
	return slices.ContainsFunc(hidden, func(kv *mvccpb.KeyValue) bool {
		_, has := slices.BinarySearch(c.Hidden, Sum(kv))
		return kv.ModRevision <= c.Rev && !has
	})
}

// Entry names an entry of raft's log.
type Entry struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// Before orders entries as raft's elections do.
func (e Entry) Before(other Entry) bool {
	return cmp.Or(cmp.Compare(e.Term, other.Term), cmp.Compare(e.Index, other.Index)) < 0
}

// Position is how far a member's log goes, and how far it is known to be committed.
type Position struct {
	Last      Entry `json:"last"`
	Committed Entry `json:"committed"`
}

// Reach notes a committed entry.
func (p *Position) Reach(e Entry) {
	if p.Committed.Before(e) {
		p.Committed = e
	}
	if p.Last.Before(e) {
		p.Last = e
	}
}
