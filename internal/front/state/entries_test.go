package state

import (
	"iter"
	"maps"
	"math/rand/v2"
	"reflect"
	"strconv"
	"strings"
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
	for n := range 3000 {
		many = append(many, "key "+strconv.Itoa(n))
	}

	for _, n := range []int{6, 12, 100, len(many)} {
		playKeys(t, many[:n])
	}
}

// playKeys puts and removes the keys at random, with values of many sizes. Halfway it takes a snapshot.
func playKeys(t *testing.T, keys []string) {
	es, want, random := newEntries(), map[string][]byte{}, rand.New(rand.NewPCG(1, 2))
	var snapshot iter.Seq2[string, []byte]
	var wantSnapshot map[string][]byte

	for step := range 20_000 {
		key := keys[random.IntN(len(keys))]
		if got := es.get(key).value(); !reflect.DeepEqual(got, want[key]) {
			t.Fatalf("before step %d, key %q has %.50q, want %.50q", step, key, got, want[key])
		}

		if random.IntN(3) == 0 {
			es.remove(key)
			delete(want, key)
		} else {
			sizes := []int{2, 2, 2, 10, 100, 5000}
			want[key] = []byte(strings.Repeat(strconv.Itoa(step), random.IntN(sizes[random.IntN(len(sizes))])))
			es.put(key, newEntry(nil, key, want[key]))
		}

		if step == 10_000 {
			snapshot, wantSnapshot = es.all(), maps.Clone(want)
		}
	}

	checkAll(t, snapshot, wantSnapshot)
	checkAll(t, es.all(), want)

	for key := range want {
		es.remove(key)
	}
	for class, list := range es.classes {
		if len(list.chunks) > 0 {
			t.Errorf("without a key, class %d keeps %d chunks", class, len(list.chunks))
		}
	}
}

func checkAll(t *testing.T, all iter.Seq2[string, []byte], want map[string][]byte) {
	t.Helper()
	count := 0
	for key, value := range all {
		if !reflect.DeepEqual(value, want[key]) {
			t.Fatalf("key %q is listed with %.50q, want %.50q", key, value, want[key])
		}
		count++
	}
	if distinct := len(maps.Collect(all)); count != len(want) || distinct != count {
		t.Fatalf("%d entries are listed, with %d keys, want %d", count, distinct, len(want))
	}
}

func TestEachClassHasOneSizeThatFitsClosely(t *testing.T) {
	room, sizes := make([]byte, 1<<22), map[uint8]int{}
	for n := 1; n <= len(room); n += 1 + n/300 {
		class, size := classOf(entry{both: room[:n]})
		need := cellHeader + n
		if known, ok := sizes[class]; class == 0 || ok && known != size || size < need || size > need+max(7, need/8) {
			t.Fatalf("%d bytes get class %d with %d bytes; it had %d", n, class, size, known)
		}
		sizes[class] = size
	}
}
