// Package quota keeps Kafka's client quotas (docs/quotas.md): what is set for whom (Table, Store), what each user,
// client id and address has used (Limiter), and how long a connection has to wait (Session).
package quota

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Kind is what a quota limits.
type Kind int

// The kinds. Those below Connections apply to users and client ids, and Connections to addresses.
const (
	Produce     Kind = iota // bytes a second
	Fetch                   // bytes a second
	Request                 // percent of one thread
	Mutation                // partitions created or deleted a second
	Connections             // a second
	Kinds
)

var kindNames = [Kinds]string{
	"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate",
	"connection_creation_rate",
}

// String is Kafka's name of the quota.
func (k Kind) String() string { return kindNames[k] }

// KindOf finds a kind by Kafka's name.
func KindOf(name string) (Kind, bool) {
	for k := range Kinds {
		if kindNames[k] == name {
			return k, true
		}
	}
	return 0, false
}

// The entity types.
const (
	TypeUser   = "user"
	TypeClient = "client-id"
	TypeIP     = "ip"
)

const (
	// nameMax bounds a name in an entity, in bytes, as the protocol bounds a client id.
	nameMax = math.MaxInt16
	// idKept is how much of a client id an account keeps.
	idKept = 1000
	// EntitiesMax bounds the entities that have quotas, each counted with its Weight.
	EntitiesMax = 10_000
	// weightBytes is how many bytes of names count as one entity.
	weightBytes = 2000
)

// Name is one part of an entity. Given with an empty Text, it is the default of its type.
type Name struct {
	Given bool
	Text  string
}

func (n Name) isDefault() bool { return n.Given && n.Text == "" }

// Entity is whom a quota is set for: a user, a client id, both, or an address.
type Entity struct{ User, Client, IP Name }

// Part is a part of an entity as the protocol has it. A nil Name is the default.
type Part struct {
	Type string
	Name *string
}

func (e *Entity) name(entityType string) *Name {
	switch entityType {
	case TypeUser:
		return &e.User
	case TypeClient:
		return &e.Client
	case TypeIP:
		return &e.IP
	}
	return nil
}

// Weight is as how many entities e counts: 1, unless its names are very long.
func (e Entity) Weight() int {
	return 1 + (len(e.User.Text)+len(e.Client.Text)+len(e.IP.Text)-1)/weightBytes
}

// shortID replaces the end of a long client id by a hash of the whole. The result is longer than any id that stays as
// it is, so different ids stay different.
func shortID(id []byte) []byte {
	if len(id) <= idKept {
		return id
	}
	sum := sha256.Sum256(id)
	return hex.AppendEncode(append(id[:idKept:idKept], '#'), sum[:])
}

// short is the entity with its client id as a Client has it.
func (e Entity) short() Entity {
	e.Client.Text = string(shortID([]byte(e.Client.Text)))
	return e
}

// Parts lists the parts of the entity.
func (e Entity) Parts() (parts []Part) {
	for _, t := range []string{TypeUser, TypeClient, TypeIP} {
		if n := e.name(t); n.isDefault() {
			parts = append(parts, Part{Type: t})
		} else if n.Given {
			parts = append(parts, Part{t, &n.Text})
		}
	}
	return parts
}

// String differs between entities and has no control characters: user="alice" client-id=<default>.
func (e Entity) String() string {
	var words []string
	for _, p := range e.Parts() {
		name := "<default>"
		if p.Name != nil {
			name = strconv.Quote(*p.Name)
		}
		words = append(words, p.Type+"="+name)
	}
	return strings.Join(words, " ")
}

// ParseEntity checks the parts of an entity. As in Kafka, the last of two parts of one type counts.
func ParseEntity(parts []Part) (e Entity, _ error) {
	for _, p := range parts {
		n := e.name(p.Type)
		switch {
		case n == nil:
			return Entity{}, fmt.Errorf("unknown entity type %.100q; use user, client-id or ip", p.Type)
		case p.Name == nil:
			*n = Name{Given: true}
		case *p.Name == "":
			return Entity{}, fmt.Errorf("the %s is empty; give a name, or ask for the default", p.Type)
		case len(*p.Name) > nameMax || !utf8.ValidString(*p.Name):
			return Entity{}, fmt.Errorf("the %s must be UTF-8 of at most %d bytes", p.Type, nameMax)
		default:
			*n = Name{true, *p.Name}
		}
	}

	switch {
	case e == Entity{}:
		return e, errors.New("the entity is empty; name a user, a client-id or an ip")
	case e.IP.Given && (e.User.Given || e.Client.Given):
		return Entity{}, errors.New("an ip cannot be combined with a user or a client-id")
	}
	return e, nil
}

// Address returns an IP address as connections have it; false if text is none.
func Address(text string) (string, bool) {
	if inner, ok := strings.CutPrefix(text, "["); ok && strings.HasSuffix(inner, "]") {
		text = inner[:len(inner)-1]
	}
	a, err := netip.ParseAddr(text)
	return a.Unmap().String(), err == nil
}

// Values are the quotas of one entity by kind; 0 is not set.
type Values [Kinds]float64

// Set checks a quota for an entity, and sets it.
func (v *Values) Set(e Entity, name string, value float64) error {
	k, ok := KindOf(name)
	most := math.MaxFloat64
	switch {
	case e.IP.Given && (!ok || k != Connections):
		return fmt.Errorf("an ip has no quota %.100q; use %s", name, Connections)
	case !e.IP.Given && (!ok || k == Connections):
		return fmt.Errorf("a user or client-id has no quota %.100q; use one of %s", name,
			strings.Join(kindNames[:Connections], ", "))
	case k == Connections:
		most = math.MaxInt32
	case k == Produce || k == Fetch:
		most = math.MaxInt64
	}

	switch {
	case math.IsNaN(value) || math.IsInf(value, 0) || value <= 0:
		return fmt.Errorf("%s must be a finite number above 0, not %v; delete the quota to lift it", k, value)
	case value > most:
		return fmt.Errorf("%s must be at most %.0f, not %v", k, most, value)
	case k != Request && k != Mutation && (value < 1 || math.Mod(value, 1) > 1e-6):
		return fmt.Errorf("%s must be a whole number, not %v", k, value)
	}

	v[k] = value
	return nil
}

// Named returns the quotas that are set, by Kafka's names.
func (v Values) Named() map[string]float64 {
	named := map[string]float64{}
	for k, value := range v {
		if value > 0 {
			named[kindNames[k]] = value
		}
	}
	return named
}
