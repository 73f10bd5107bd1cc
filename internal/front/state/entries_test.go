package state

import (
	"maps"
	"math/rand/v2"
	"strconv"
	"testing"
)

// keysWithCollisions returns a few keys, among them two pairs with one hash each.
func keysWithCollisions() []string {
	keys, seen := []string{"a", "ab", "b", "c"}, map[uint32]string{}
	for n := 0; len(keys) < 8; n++ {
		key := strconv.Itoa(n)
		if other, ok := seen[hashOf(key)]; ok {
			keys = append(keys, key, other)
		}
		seen[hashOf(key)] = key
	}
	return keys
}

func TestEntriesAgreeWithAMap(t *testing.T) {
	many := keysWithCollisions()
	for n := range 3 * chunkLen {
		many = append(many, "key "+strconv.Itoa(n))
	}

	for _, n := range []int{6, 12, 100, len(many)} {
		playKeys(t, many[:n])
	}
}

// playKeys puts and removes the keys at random.
func playKeys(t *testing.T, keys []string) {
	es, want, random := newEntries(), map[string]entry{}, rand.New(rand.NewPCG(1, 2))

	for step := range 20_000 {
		key := keys[random.IntN(len(keys))]
		wantOld := want[key]

		var old entry
		if random.IntN(3) == 0 {
			old = es.remove(key)
			delete(want, key)
		} else {
			want[key] = newEntry(key, []byte(strconv.Itoa(step)))
			old = es.put(len(key), want[key])
		}
		if old != wantOld || es.get(key) != want[key] {
			t.Fatalf("step %d replaces %q with %q, want %q and %q", step, old, es.get(key), wantOld, want[key])
		}
	}

	got, count := map[string]entry{}, 0
	for key, value := range es.all() {
		got[key] = newEntry(key, value)
		count++
	}
	if count != len(want) || !maps.Equal(got, want) {
		t.Fatalf("there are %d entries: %.200q, want %.200q", count, got, want)
	}
}
