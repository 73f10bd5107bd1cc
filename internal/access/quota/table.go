package quota

import (
	"maps"
	"slices"
	"strings"
)

// Entry is the quotas of one entity.
type Entry struct {
	Entity    Entity
	Values    Values
	Addresses []string // of an ip that is a host name, as it resolved when a quota was last set
}

// Table is all quotas at one moment. It is immutable, and its zero value has none.
type Table struct {
	values map[Entity]Values // by the short form of each entity
	sorted []Entry
	byIP   map[string]float64 // the least rate that an entity gives each address
	weight int                // of all entities
}

func newTable(entries map[Entity]Entry) *Table {
	t := &Table{values: make(map[Entity]Values, len(entries)), byIP: map[string]float64{}}
	order := make(map[Entity]string, len(entries))
	for e, entry := range entries {
		t.values[e.short()] = entry.Values
		order[e] = e.String()
		t.weight += e.Weight()

		ips := entry.Addresses
		if ip, ok := Address(e.IP.Text); ok {
			ips = []string{ip}
		}
		for _, ip := range ips {
			if was, ok := t.byIP[ip]; !ok || entry.Values[Connections] < was {
				t.byIP[ip] = entry.Values[Connections]
			}
		}
	}

	t.sorted = slices.SortedFunc(maps.Values(entries), func(a, b Entry) int {
		return strings.Compare(order[a.Entity], order[b.Entity])
	})
	return t
}

// Entries lists the entities that have quotas, in a fixed order. The slice must not be changed.
func (t *Table) Entries() []Entry { return t.sorted }

// Values returns the quotas that are set for an entity.
func (t *Table) Values(e Entity) Values { return t.values[e.short()] }

// Match is one condition of a filter: the entity has a part of this type, and unless Any, with this name.
type Match struct {
	Part
	Any bool
}

// Find lists the entries that meet all conditions and, with strict, have no other parts.
func (t *Table) Find(filter []Match, strict bool) (found []Entry) {
	for _, entry := range t.sorted {
		fails := func(m Match) bool {
			switch n := entry.Entity.name(m.Type); {
			case n == nil || !n.Given:
				return true
			case m.Any:
				return false
			case m.Name == nil || n.isDefault(): // the default matches only the default
				return m.Name != nil || !n.isDefault()
			default:
				return *m.Name != n.Text
			}
		}

		if !slices.ContainsFunc(filter, fails) && (!strict || len(entry.Entity.Parts()) == len(filter)) {
			found = append(found, entry)
		}
	}
	return found
}

// Client is who uses a quota: a user with the shortID of a client id or, for Connections, an address.
type Client struct{ User, ID, IP string }

// rule is the quota that applies to a client.
type rule struct {
	rate      float64 // 0: none
	shared    Entity  // those who use it together: the entity with the client's names in place of its defaults
	unbounded bool    // clients can make up such entities without end
}

// resolve finds the quota of a client by Kafka's precedence.
func (t *Table) resolve(k Kind, c Client) rule {
	var none, other = Name{}, Name{Given: true}
	if k == Connections {
		shared := Entity{IP: Name{true, c.IP}}
		if rate, ok := t.byIP[c.IP]; ok {
			return rule{rate, shared, false}
		}
		return rule{t.values[Entity{IP: other}][k], shared, true}
	}

	// The user decides before the client id. For each, its own name goes before the default, and that before none.
	user, id := Name{true, c.User}, Name{true, c.ID}
	for _, u := range []Name{user, other, none} {
		for _, i := range []Name{id, other, none} {
			r := rule{rate: t.values[Entity{User: u, Client: i}][k], unbounded: i.isDefault()}
			if r.rate == 0 {
				continue
			}
			if u.Given {
				r.shared.User = user
			}
			if i.Given {
				r.shared.Client = id
			}
			return r
		}
	}
	return rule{}
}
