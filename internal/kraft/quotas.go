package kraft

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// Quota is the client quotas of one entity.
type Quota struct {
	Name   string             // of the entity, for messages; unique
	Entity map[string]*string // by type; nil is the default
	Values map[string]float64
}

// Quotas lists the entities that have quotas, by Name.
func (k *Metadata) Quotas() []Quota {
	return slices.SortedFunc(maps.Values(k.quotas), func(a, b Quota) int { return strings.Compare(a.Name, b.Name) })
}

// quota applies the change of one quota.
func (k *Metadata) quota(f *fields) {
	entity := map[string]*string{}
	var words []string

	// The entity is a compact array of types and names. A null name stands for the default, and tagged fields are
	// skipped.
	for left := max(f.uvarint(), 1) - 1; left > 0 && !f.bad; left-- {
		entityType := f.text()
		null := len(f.b) > 0 && f.b[0] == 0
		name := f.text()
		if null {
			entity[entityType] = nil
			words = append(words, entityType+"=<default>")
		} else {
			entity[entityType] = &name
			words = append(words, fmt.Sprintf("%s=%q", entityType, name))
		}
		for tags := f.uvarint(); tags > 0 && !f.bad; tags-- {
			f.uvarint()
			f.bytes(f.uvarint())
		}
	}

	key := f.text()
	value := math.Float64frombits(binary.BigEndian.Uint64(f.bytes(8)))
	remove := f.int8() != 0
	if f.bad {
		return
	}

	slices.Sort(words)
	name := strings.Join(words, " ")
	q, ok := k.quotas[name]
	if !ok {
		q = Quota{name, entity, map[string]float64{}}
		k.quotas[name] = q
	}

	q.Values[key] = value
	if remove {
		delete(q.Values, key)
	}
	if len(q.Values) == 0 {
		delete(k.quotas, name)
	}
}
