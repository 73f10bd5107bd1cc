package cluster

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"slices"

	"sekali/meta"
)

const (
	// RosterKey holds the Roster.
	RosterKey = "members"
	// MovedKey is put by the metadata store when one of its members changes its address.
	MovedKey = "moved"
	// SettingsPrefix, with a node's id, is the key under which it shows the settings that all nodes must share.
	SettingsPrefix = "settings/"
	// EndsPrefix, with a node's id, is the key under which it notes how far the logs reach that it alone has in sync.
	EndsPrefix = "ends/"
	// MembersMax bounds a Roster: every node keeps connections to every other, and a copy of the metadata.
	MembersMax = 32
)

// Member is one node of a Roster.
type Member struct {
	ID   int32  `json:"id"`
	Peer string `json:"peer"`
	// Moves rises whenever the node takes a new address with its directory. Of two addresses, that with more holds.
	Moves int64 `json:"moves,omitzero"`
	// Vacant is set from the moment its data is declared lost until another directory takes its place.
	Vacant bool `json:"vacant,omitzero"`
	// Healed is set while it is gone for longer than HealSetting and has no replica left. A learner may take its vote.
	Healed bool `json:"healed,omitzero"`
	// Leaving is final: the node holds nothing, and only its member of the metadata store is left to remove.
	Leaving bool           `json:"leaving,omitzero"`
	Unknown jsontext.Value `json:",embed"` //nolint:staticcheck // an option of this JSON library that it does not know
}

// Roster says which nodes belong to the cluster, whether or not they have ever registered. It is immutable.
type Roster struct {
	Members []Member       `json:"nodes"`             // by id
	Removed []int32        `json:"removed,omitempty"` // ids that are never used again
	Unknown jsontext.Value `json:",embed"`            //nolint:staticcheck // as above
}

type plainRoster Roster

// MarshalJSON keeps unknown members under any JSON library.
func (r Roster) MarshalJSON() ([]byte, error) { return encode((*plainRoster)(&r)), nil }

// UnmarshalJSON also validates.
func (r *Roster) UnmarshalJSON(text []byte) error {
	if err := json.Unmarshal(text, (*plainRoster)(r)); err != nil {
		return err
	}
	if ids := r.IDs(); len(ids) == 0 || ids[0] < 0 || !slices.IsSorted(ids) || !distinct(ids) {
		return errors.New("the ids of the nodes must rise from at least 0")
	}
	return nil
}

// Founders is the roster of a cluster that begins with these peer addresses, numbered from 1.
func Founders(peers []string) Roster { return FoundersFrom(1, peers) }

// FoundersFrom is Founders with the id of the first, which is 0 or 1.
func FoundersFrom(first int32, peers []string) Roster {
	r := Roster{Members: make([]Member, len(peers))}
	for i, addr := range peers {
		r.Members[i] = Member{ID: first + int32(i), Peer: addr}
	}
	return r
}

// ReadRoster returns the stored roster and the revision of its key. Without a valid one it is that of the founders.
func ReadRoster(state *meta.State, founders []string) (Roster, meta.Rev) {
	var r Roster
	it, ok := state.Get(RosterKey)
	if !ok || r.UnmarshalJSON(it.Value) != nil {
		return Founders(founders), it.Rev
	}
	return r, it.Rev
}

// roster is ReadRoster for decisions, which need no addresses.
func (v *View) roster(founders int) Roster {
	r, _ := ReadRoster(v.state, make([]string, founders))
	return r
}

// Op stores the roster.
func (r Roster) Op() meta.Op { return meta.Op{Key: RosterKey, Value: encode((*plainRoster)(&r))} }

// IDs returns the ids, ascending.
func (r Roster) IDs() []int32 {
	ids := make([]int32, len(r.Members))
	for i, m := range r.Members {
		ids[i] = m.ID
	}
	return ids
}

// Member returns an empty entry with the id NoNode for an id that is not listed.
func (r Roster) Member(id int32) Member {
	if i := slices.IndexFunc(r.Members, func(m Member) bool { return m.ID == id }); i >= 0 {
		return r.Members[i]
	}
	return Member{ID: NoNode}
}

// Has reports whether the id is listed.
func (r Roster) Has(id int32) bool { return r.Member(id).ID != NoNode }

// FirstID is the id of the first founder, 0 or 1. It never changes, since only a founder can be node 0.
func (r Roster) FirstID() int32 {
	if r.Has(0) || r.Gone(0) {
		return 0
	}
	return 1
}

// Gone reports whether a node was removed, or is about to be.
func (r Roster) Gone(id int32) bool { return r.Member(id).Leaving || slices.Contains(r.Removed, id) }

// NextID is above every id that was ever used.
func (r Roster) NextID() int32 { return slices.Max(slices.Concat(r.IDs(), r.Removed, []int32{0})) + 1 }

// With adds or changes a member.
func (r Roster) With(m Member) Roster {
	r.Members = append(r.others(m.ID), m)
	slices.SortFunc(r.Members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	return r
}

func (r Roster) others(id int32) []Member {
	return slices.DeleteFunc(slices.Clone(r.Members), func(m Member) bool { return m.ID == id })
}

// Forget is the last step of a removal: the roster without the node, and none of its keys. The order to vacate it
// stays, so that a replica which an old view still places there is moved on.
func (r Roster) Forget(id int32) []meta.Op {
	r.Members = r.others(id)
	r.Removed = including(r.Removed, id)

	ops := []meta.Op{r.Op()}
	for _, prefix := range []string{
		nodePrefix, livePrefix, drainPrefix, lostPrefix, forkedPrefix, SettingsPrefix, EndsPrefix, serverConfigKey,
	} {
		ops = append(ops, meta.Op{Key: nodeKey(prefix, id)})
	}
	return ops
}

// Check returns why an operation cannot name the node, or nil.
func (r Roster) Check(id int32) error {
	switch {
	case slices.Contains(r.Removed, id):
		return fmt.Errorf("%w %d: it was removed; the ids are %v", ErrUnknownNode, id, r.IDs())
	case !r.Has(id):
		return fmt.Errorf("%w %d; the ids are %v", ErrUnknownNode, id, r.IDs())
	}
	return nil
}

// CheckOthers is Check for an operation that takes the node away.
func (r Roster) CheckOthers(id int32) error {
	if err := r.Check(id); err != nil || len(r.Members) > 1 {
		return err
	}
	return fmt.Errorf("%w: node %d is the last one; `sekali cluster detach` makes it a single node", ErrNoRoom, id)
}

// Promotable is how many of so many learners should become voters of the metadata store. Their number is kept odd,
// since an even one survives no more failures, and is raised to five at most.
func Promotable(voters, learners int) (n int) {
	if voters%2 == 0 && learners > 0 {
		n = 1
	}
	for voters+n < 5 && learners-n >= 2 {
		n += 2
	}
	return n
}
