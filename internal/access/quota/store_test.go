package quota

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"

	"sekali/internal/clock"
	"sekali/internal/testkit/metahook"
	"sekali/internal/vfs"
	"sekali/meta"
)

// parts reads "user=alice client-id"; a type without a name is its default.
func parts(text string) (all []Part) {
	for word := range strings.FieldsSeq(text) {
		entityType, name, named := strings.Cut(word, "=")
		if all = append(all, Part{Type: entityType}); named {
			all[len(all)-1].Name = &name
		}
	}
	return all
}

func resolveDB(host string) ([]string, error) {
	if host != "db" {
		return nil, errors.New("no such host")
	}
	return []string{"192.0.2.7", "2001:db8::7"}, nil
}

func change(t *testing.T, entity string, ops ...Op) Change {
	t.Helper()
	e, err := ParseEntity(parts(entity))
	if err != nil {
		t.Fatal(err)
	}
	c, err := NewChange(e, ops, resolveDB)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func set(k Kind, value float64) Op { return Op{Key: k.String(), Value: value} }

func tableOf(changes ...Change) *Table {
	entries := map[Entity]Entry{}
	for _, c := range changes {
		entries[c.Entity] = c.apply(entries[c.Entity])
	}
	return newTable(entries)
}

func openMeta(t *testing.T) meta.MetadataStore {
	t.Helper()
	fs := vfs.NewMem()
	if err := fs.MkdirAll("/d", 0o700); err != nil {
		t.Fatal(err)
	}
	m, closer, err := meta.Open("/d", fs, clock.Real())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = closer.Close() })
	return m
}

func openStore(t *testing.T, m meta.MetadataStore) *Store {
	t.Helper()
	s, err := Open(t.Context(), m, func(*Table) {})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func apply(t *testing.T, s *Store, changes ...Change) {
	t.Helper()
	if err := s.Apply(t.Context(), changes, false); err != nil {
		t.Fatal(err)
	}
}

func TestInvalidChanges(t *testing.T) {
	rate := set(Produce, 1)
	for _, x := range []struct {
		entity string
		ops    []Op
		says   string
	}{
		{"", nil, "entity is empty"}, {"planet=x", nil, "unknown entity type"}, {"user=", nil, "user is empty"},
		{"user=\xff", nil, "UTF-8"}, {"client-id=" + strings.Repeat("x", nameMax+1), nil, "at most 32767"},
		{"ip user", nil, "cannot be combined"}, {"ip", []Op{rate}, "an ip has no quota"},
		{"user", []Op{set(Connections, 1)}, "has no quota"}, {"user", []Op{{Key: "x", Value: 1}}, "has no quota"},
		{"user", []Op{set(Request, 0)}, "above 0"}, {"user", []Op{set(Request, math.NaN())}, "finite"},
		{"user", []Op{set(Mutation, math.Inf(1))}, "finite"}, {"user", []Op{set(Fetch, 1.5)}, "whole"},
		{"user", []Op{set(Fetch, 1e19)}, "at most"}, {"ip", []Op{set(Connections, 1<<31)}, "at most"},
		{"user", []Op{rate, {Key: rate.Key, Remove: true}}, "twice"}, {"ip=gone", []Op{set(Connections, 1)}, "no such host"},
	} {
		e, err := ParseEntity(parts(x.entity))
		if err == nil {
			_, err = NewChange(e, x.ops, resolveDB)
		}
		if err == nil || !strings.Contains(err.Error(), x.says) {
			t.Errorf("%.20q %v: %v, want %q", x.entity, x.ops, err, x.says)
		}
	}
	change(t, "ip=gone", Op{Key: Connections.String(), Remove: true}, Op{Key: "x", Remove: true})
}

func TestPrecedenceAndSharing(t *testing.T) {
	const both, user, id = `user="u" client-id="c"`, `user="u"`, `client-id="c"`
	levels := [][2]string{
		{"user=u client-id=c", both}, {"user=u client-id", both}, {"user=u", user},
		{"user client-id=c", both}, {"user client-id", both}, {"user", user}, {"client-id=c", id}, {"client-id", id},
	}
	// Neither another client's quota nor another kind hides a level.
	all := []Change{change(t, "user=v", set(Fetch, 99)), change(t, "user=u client-id=c", set(Produce, 99))}
	for i, level := range slices.Backward(levels) {
		all = append(all, change(t, level[0], set(Fetch, float64(i+1))))
		r := tableOf(all...).resolve(Fetch, Client{User: "u", ID: "c"})
		if r.rate != float64(i+1) || r.shared.String() != level[1] {
			t.Errorf("%s: rate %v shared by %s", level[0], r.rate, r.shared)
		}
	}
	if r := tableOf(all[:3]...).resolve(Fetch, Client{User: "u"}); r.rate != 8 {
		t.Errorf("an empty client id has the rate %v", r.rate)
	}
}

func TestAddresses(t *testing.T) {
	table := tableOf(change(t, "ip", set(Connections, 1)), change(t, "ip=db", set(Connections, 2)),
		change(t, "ip=[2001:DB8:0::1]", set(Connections, 3)), change(t, "ip=::ffff:192.0.2.4", set(Connections, 4)))
	for ip, want := range map[string]float64{"192.0.2.1": 1, "2001:db8::7": 2, "2001:db8::1": 3, "192.0.2.4": 4} {
		if got := table.resolve(Connections, Client{IP: ip}).rate; got != want {
			t.Errorf("%s: %v", ip, got)
		}
	}
}

func TestFind(t *testing.T) {
	var all []Change
	for _, e := range []string{"user=u", "user", "user=u client-id", "client-id=u"} {
		all = append(all, change(t, e, set(Fetch, 1)))
	}
	table := tableOf(all...)
	for _, x := range []struct {
		filter      string
		any, strict bool
		want        int
	}{
		{"", false, false, 4}, {"", false, true, 0}, {"user=u", false, false, 2}, {"user=u", false, true, 1},
		{"user", false, false, 1}, {"user", true, false, 3}, {"user", true, true, 2}, {"user=", false, false, 0},
		{"user=u client-id", false, true, 1}, {"ip", true, false, 0},
	} {
		var filter []Match
		for _, p := range parts(x.filter) {
			filter = append(filter, Match{p, x.any})
		}
		if got := table.Find(filter, x.strict); len(got) != x.want {
			t.Errorf("%+v: %v", x, got)
		}
	}
}

func TestStoredForm(t *testing.T) {
	m := openMeta(t)
	apply(t, openStore(t, m), change(t, "user=alice client-id", set(Produce, 1024), set(Request, 0.5)))
	state, _, err := m.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	const key = "config/quota/1ba29ae785eb105f30176a0526f70856"
	const value = `{"entity":{"client-id":null,"user":"alice"},"quotas":{"producer_byte_rate":1024,` +
		`"request_percentage":0.5}}`
	if it, _ := state.Get(key); string(it.Value) != value {
		t.Fatalf("stored: %s", it.Value)
	}
	for _, bad := range []string{
		"{", "null", strings.Replace(value, "alice", "bob", 1), strings.Replace(value, "1024", "-1", 1),
		strings.Replace(value, "producer", "future", 1),
	} {
		_, err := Read(state.With(meta.Change{Rev: 2, Ops: []meta.Op{{Key: key, Value: []byte(bad)}}}))
		if !errors.Is(err, ErrStored) {
			t.Errorf("%s: %v", bad, err)
		}
	}
}

func TestChangesOfTwoNodesAreBothKept(t *testing.T) {
	m := openMeta(t)
	mine, theirs := change(t, "user", set(Produce, 1)), change(t, "user", set(Fetch, 2))
	race := sync.OnceFunc(func() { apply(t, openStore(t, m), theirs) })
	s := openStore(t, metahook.BeforeTxn(m, func(context.Context) error { race(); return nil }))
	apply(t, s, mine)
	if got := s.Table().Values(mine.Entity); got != (Values{Produce: 1, Fetch: 2}) {
		t.Fatalf("%v", got)
	}
	apply(t, s, change(t, "user", Op{Key: Produce.String(), Remove: true}, Op{Key: Fetch.String(), Remove: true}))
	if got := openStore(t, m).Table().Entries(); len(got)+len(s.Table().Entries()) > 0 {
		t.Fatalf("left: %v", got)
	}
}

func TestEntitiesAreBounded(t *testing.T) {
	s := openStore(t, openMeta(t))
	var all []Change
	for i := range EntitiesMax + 1 {
		all = append(all, change(t, fmt.Sprint("user=", i), set(Produce, 1)))
	}
	if err := s.Apply(t.Context(), all, false); !errors.Is(err, ErrTooMany) || len(s.Table().Entries()) > 0 {
		t.Fatalf("%v, %d entities", err, len(s.Table().Entries()))
	}
	apply(t, s, all[1:]...)
	apply(t, s, all[0], change(t, "user=1", Op{Key: Produce.String(), Remove: true}))
	long := change(t, "user="+strings.Repeat("u", weightBytes+1), set(Produce, 1))
	for i, want := range []error{ErrTooMany, nil} { // it needs the room of two
		apply(t, s, change(t, fmt.Sprint("user=", 2+i), Op{Key: Produce.String(), Remove: true}))
		if err := s.Apply(t.Context(), []Change{long}, false); !errors.Is(err, want) {
			t.Errorf("a long name in the place of %d: %v", i+1, err)
		}
	}
}
