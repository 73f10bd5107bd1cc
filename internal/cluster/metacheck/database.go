package metacheck

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"
)

var errMembers = errors.New("its list of members has a wrong checksum")

// Database is the verified content of a member's database.
type Database struct {
	Rev     int64
	Keys    map[string]*mvccpb.KeyValue
	Members []*membership.Member
	Applied uint64 // the index of the last raft entry in it
	Sealed  int64  // the latest revision whose digest the member has sealed, and that is not compacted; 0: none

	readdressed bool     // a seal has other addresses for the same members
	compacted   int64    // at least 1, the revision of the empty store
	digests     []uint64 // from compacted to Rev
}

// ReadDatabase verifies the bytes of a database against the seals of the member that it belongs to, or against all if
// that is 0. The digests of other members do not count: a damaged one must not make a sound database look damaged.
func ReadDatabase(data []byte, member uint64) (*Database, error) {
	buckets, err := readBolt(data)
	if err != nil {
		return nil, err
	}
	for _, b := range []fmt.Stringer{schema.Key, schema.Meta, schema.Members, schema.MembersRemoved} {
		if _, ok := buckets[b.String()]; !ok {
			return nil, fmt.Errorf("it lacks the bucket %q", b)
		}
	}

	notes := buckets[schema.Meta.String()]
	d := &Database{
		Rev: 1, Keys: map[string]*mvccpb.KeyValue{}, Applied: number(notes, schema.MetaConsistentIndexKeyName),
		compacted: max(int64(number(notes, schema.ScheduledCompactKeyName)), 1),
	}
	if err := d.readMembers(buckets); err != nil {
		return nil, err
	}
	if err := d.replay(buckets[schema.Key.String()], member); err != nil {
		return nil, err
	}

	if d.readdressed && d.Keys[KeyPrefix+MovedKey] == nil {
		return nil, errMembers
	}
	if d.compacted > d.Rev || number(notes, schema.FinishedCompactKeyName) > uint64(d.compacted) ||
		d.Applied < uint64(d.Rev-1) {
		return nil, fmt.Errorf("its bookkeeping does not fit its last revision, %d", d.Rev)
	}
	return d, nil
}

func lookUp(pairs []pair, key []byte) []byte {
	if i := slices.IndexFunc(pairs, func(p pair) bool { return bytes.Equal(p.key, key) }); i >= 0 {
		return pairs[i].value
	}
	return nil
}

// number is 0 for a missing key.
func number(pairs []pair, key []byte) uint64 {
	if value := lookUp(pairs, key); len(value) >= 8 {
		return binary.BigEndian.Uint64(value)
	}
	return 0
}

// readMembers reads etcd's list of members and checks it against raft's, because etcd counts its majorities by it.
func (d *Database) readMembers(buckets map[string][]pair) error {
	listed, removed := buckets[schema.Members.String()], buckets[schema.MembersRemoved.String()]
	for _, p := range listed {
		m := new(membership.Member)
		if json.Unmarshal(p.value, m) != nil || m.ID.String() != string(p.key) || len(m.PeerURLs) == 0 {
			return fmt.Errorf("the entry of member %.20q is malformed", p.key)
		}
		if _, err := types.NewURLs(m.PeerURLs); err != nil {
			return fmt.Errorf("the address of member %s is malformed", m.ID)
		}
		d.Members = append(d.Members, m)
	}

	var raft struct{ Voters, Learners []types.ID } // may be one change behind the list
	if text := lookUp(buckets[schema.Meta.String()], schema.MetaConfStateName); text != nil {
		if err := json.Unmarshal(text, &raft); err != nil {
			return fmt.Errorf("raft's list of members: %w", err)
		}
	}
	for _, id := range slices.Concat(raft.Voters, raft.Learners) {
		if key := []byte(id.String()); lookUp(listed, key) == nil && lookUp(removed, key) == nil {
			return fmt.Errorf("it lacks member %s", id)
		}
	}
	return nil
}

// record is one put or deletion.
type record struct {
	*mvccpb.KeyValue
	rev, sub int64 // sub counts within the revision
	deleted  bool
}

// readRecord decodes an entry of etcd's history. Its key is the revision in 8 bytes, '_', the number within the
// revision in 8 more, and for a deletion 't'.
func readRecord(p pair) (record, error) {
	r := record{KeyValue: new(mvccpb.KeyValue), deleted: len(p.key) == 18 && p.key[17] == 't'}
	wrongLength := len(p.key) != 17 && !r.deleted
	if wrongLength || p.key[8] != '_' {
		return r, errors.New("a revision is malformed")
	}
	r.rev, r.sub = int64(binary.BigEndian.Uint64(p.key)), int64(binary.BigEndian.Uint64(p.key[9:]))

	// A wrong tag or length can turn a seal into an unknown or repeated field, which the size gives away.
	err := proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(p.value, r.KeyValue)
	wrongRevision := r.rev < 2 || r.sub < 0 || (!r.deleted && r.ModRevision != r.rev)
	if err != nil || proto.Size(r.KeyValue) != len(p.value) || r.Lease != 0 || wrongRevision {
		return r, fmt.Errorf("a record of revision %d is malformed", r.rev)
	}
	return r, nil
}

// follows reports whether the record can be the next one of a key that was old, or absent.
func (r record) follows(old *mvccpb.KeyValue) bool {
	if old == nil {
		return !r.deleted && r.Version == 1 && r.CreateRevision == r.rev
	}
	nextVersion := r.Version == old.Version+1 && r.CreateRevision == old.CreateRevision
	return r.deleted || nextVersion
}

// replay goes through the history. Above the compacted revision it has no gaps, and each write ends with its slot.
func (d *Database) replay(history []pair, member uint64) error {
	var tally Tally
	var ops Ops
	var sub int64
	d.digests = []uint64{0}
	members := SumMembers(d.Members)

	for _, p := range history {
		r, err := readRecord(p)
		if err != nil {
			return err
		}
		if r.rev > d.compacted && (r.rev != d.compacted+int64(len(d.digests)) || r.sub != sub ||
			!r.follows(d.Keys[string(r.Key)])) {
			return fmt.Errorf("revision %d does not continue the history, at key %.80q", r.rev, r.Key)
		}

		tally.Apply(r.KeyValue, r.deleted)
		d.Rev = r.rev
		d.Keys[string(r.Key)] = r.KeyValue
		if r.deleted {
			delete(d.Keys, string(r.Key))
		}

		// What is left of compacted revisions yields only the first digest. Each later write is checked against its seal.
		switch {
		case r.rev <= d.compacted:
			d.digests[0] = tally.Digest
		case !IsSlot(r.Key):
			ops.Add(r.Key, r.Value, r.deleted)
			sub++
		default:
			if err := d.checkSeal(r, ops, members, member); err != nil {
				return err
			}
			d.digests = append(d.digests, tally.Digest)
			ops, sub = Ops{}, 0
		}
	}

	if sub != 0 {
		return fmt.Errorf("revision %d is incomplete", d.Rev)
	}
	return nil
}

// checkSeal checks a write against the seal in its slot. Any seal vouches for the write's own operations; only the
// member's own count for the list of members and the digest. See ReadDatabase for a member of 0.
func (d *Database) checkSeal(slot record, ops Ops, members Members, member uint64) error {
	seal, err := ReadSeal(slot.KeyValue)
	switch {
	case seal == nil:
		return err
	case !seal.Ops.explains(ops):
		return fmt.Errorf("revision %d has a wrong checksum", slot.rev)
	case member != 0 && seal.Writer != member:
		return nil
	case seal.Members.IDs != members.IDs: // sealed under another set of members, so their places cannot be compared
	case uint32(seal.Members.Places) != uint32(members.Places):
		return errMembers
	case seal.Members != members:
		d.readdressed = true
	}

	if digest, ok := d.digestAt(seal.Rev); ok && digest != seal.Digest {
		return fmt.Errorf("its content at revision %d has a wrong checksum", seal.Rev)
	} else if ok {
		d.Sealed = max(d.Sealed, seal.Rev)
	}
	return nil
}

func (d *Database) digestAt(rev int64) (uint64, bool) {
	if rev < d.compacted || rev-d.compacted >= int64(len(d.digests)) {
		return 0, false
	}
	return d.digests[rev-d.compacted], true
}

func (d *Database) hidden() (keys []*mvccpb.KeyValue) {
	for key, kv := range d.Keys {
		if key >= HiddenStart {
			keys = append(keys, kv)
		}
	}
	return keys
}

// Claim is the latest content.
func (d *Database) Claim() Claim { return NewClaim(d.Rev, d.digests[len(d.digests)-1], d.hidden()) }

// Continues reports whether the database can have grown out of a claim's content.
func (d *Database) Continues(c Claim) bool {
	if digest, ok := d.digestAt(c.Rev); ok {
		return digest == c.Digest
	}
	return c.Rev < d.Rev && !c.Lacks(d.hidden())
}
