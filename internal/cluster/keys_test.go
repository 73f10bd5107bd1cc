package cluster

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"sekali/meta"
)

// FuzzKeys puts any value under each kind of key. Nothing may panic, the controller must come to rest, and a rewrite
// must keep the members that this program does not know.
func FuzzKeys(f *testing.F) {
	keys := []string{partKey(first), nodeKey(nodePrefix, 1), levelKey, nodeKey(livePrefix, 1), configPrefix + "t",
		serverConfigKey, epochKey}
	f.Add(uint8(0), `{"replicas":[1,2,3],"isr":[1,2,3],"floor":1,"leader":1,"adding":[4],"LEADER":{"a":1e400}}`)
	f.Add(uint8(0), `{"replicas":[3,9],"isr":[],"floor":7,"leader":-1,"damaged":[5,5],"é":null}`)
	f.Add(uint8(0), `{"replicas":[1],"isr":[1],"floor":1,"leader":1,"leader_epoch":2147483647}`)
	f.Add(uint8(1), `{"directory":"old","level_max":9,"cut":["x"],"zone":{"name":"a","weights":[1.50]}}`)
	f.Add(uint8(2), `{"level":0,"features":["x"]}`)
	f.Add(uint8(3), `null`)
	f.Add(uint8(4), `{"min.insync.replicas":"-3"}`)
	f.Add(uint8(6), `2147483647`)
	f.Fuzz(func(t *testing.T, kind uint8, value string) {
		x := newFixture(t)
		x.create("t", 1, 3)
		key := keys[int(kind)%len(keys)]
		x.write(meta.Op{Key: key, Value: append([]byte{}, value...)})
		invalid := x.v.invalid[key] != nil
		exhausted := key == epochKey || x.p() != nil && x.p().LeaderEpoch == math.MaxInt32
		x.restart(1)
		x.create("u", 1, 3)
		x.converge()
		if !invalid && !exhausted && len(x.v.invalid) > 0 {
			t.Fatalf("a rewrite made a key invalid: %v", x.v.invalid)
		}
		if it, _ := x.v.state.Get(key); !invalid && slices.Index(keys, key) < 3 {
			equal(t, "unknown members", unknownMembers(t, it.Value), unknownMembers(t, []byte(value)))
		}
	})
}

func unknownMembers(t *testing.T, value []byte) map[string]string {
	var members map[string]jsontext.Value
	if err := json.Unmarshal(value, &members); err != nil {
		t.Fatal(err)
	}
	for _, record := range []any{partRecord{}, nodeRecord{}, levelRecord{}} {
		for field := range reflect.TypeOf(record).Fields() {
			if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name != "" {
				delete(members, name)
			}
		}
	}
	unknown := map[string]string{}
	for name, raw := range members {
		if err := raw.Format(jsontext.PreserveRawStrings(false)); err != nil {
			t.Fatal(err)
		}
		unknown[name] = string(raw)
	}
	return unknown
}

func TestKeysHaveOneSpelling(t *testing.T) {
	id := formatID(first.Topic)
	if tp, ok := parseTP(id + "/12"); !ok || tp != (TP{Topic: first.Topic, Partition: 12}) {
		t.Errorf("got %v, %v", tp, ok)
	}
	for _, s := range []string{id, id + "/", id + "/01", id + "/+1", id + "/-1", id + "/1/", id[1:] + "/1", id + "\n/1"} {
		if _, ok := parseTP(s); ok {
			t.Errorf("%q is accepted", s)
		}
	}
}
