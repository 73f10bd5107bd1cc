package quota

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"

	"sekali/meta"
)

// keyPrefix begins the key of each entity in the metadata store. A hash of the entity follows.
const keyPrefix = "config/quota/"

// ErrStored is wrapped by the error for an entry of the metadata store that cannot be read.
var ErrStored = errors.New("quota: stored entry cannot be read")

// storedEntry is an Entry as JSON.
type storedEntry struct {
	Entity    map[string]*string `json:"entity"`
	Quotas    map[string]float64 `json:"quotas"`
	Addresses []string           `json:"addresses,omitempty"`
}

// keyOf depends on bytes alone: what strconv.Quote escapes changes with the version of Unicode.
func keyOf(e Entity) string {
	var b []byte
	for _, n := range []Name{e.User, e.Client, e.IP} {
		b = fmt.Appendf(b, "%t %d %s ", n.Given, len(n.Text), n.Text)
	}
	sum := sha256.Sum256(b)
	return keyPrefix + hex.EncodeToString(sum[:16])
}

// op stores the entry, or deletes it if it has no quota.
func (e *Entry) op() (op meta.Op, err error) {
	op.Key = keyOf(e.Entity)
	if e.Values == (Values{}) {
		return op, nil
	}

	s := storedEntry{Entity: map[string]*string{}, Quotas: e.Values.Named(), Addresses: e.Addresses}
	for _, p := range e.Entity.Parts() {
		s.Entity[p.Type] = p.Name
	}
	op.Value, err = json.Marshal(s)
	return op, err
}

func decode(it meta.Item) (e Entry, err error) {
	var s storedEntry
	if err := json.Unmarshal(it.Value, &s); err != nil {
		return e, err
	}

	var parts []Part
	for entityType, name := range s.Entity {
		parts = append(parts, Part{entityType, name})
	}
	e.Entity, err = ParseEntity(parts)
	if err != nil {
		return e, err
	}
	if it.Key != keyOf(e.Entity) || len(s.Quotas) == 0 {
		return e, errors.New("it has no quota, or the key of another entity")
	}

	for name, value := range s.Quotas {
		if err := e.Values.Set(e.Entity, name, value); err != nil {
			return e, err
		}
	}
	e.Addresses = s.Addresses
	return e, nil
}

// Read decodes the quotas of a metadata state.
func Read(state *meta.State) (_ *Table, err error) {
	entries := map[Entity]Entry{}
	state.Range(keyPrefix, func(it meta.Item) bool {
		var e Entry
		e, err = decode(it)
		if err != nil {
			err = fmt.Errorf("%w: %s: %w", ErrStored, it.Key, err)
		}
		entries[e.Entity] = e
		return err == nil
	})
	if err != nil {
		return nil, err
	}
	return newTable(entries), nil
}
