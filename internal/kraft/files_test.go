package kraft

import (
	"errors"
	"maps"
	"reflect"
	"testing"

	kt "sekali/internal/kraft/krafttest"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
)

const (
	snapshot2 = "00000000000000000002-0000000001.checkpoint"
	log0      = "00000000000000000000.log"
	log2      = "00000000000000000002.log"
	log4      = "00000000000000000004.log"
)

// Only a torn end of the log, or damage to what the snapshot covers, may go unnoticed.
func TestDamage(t *testing.T) {
	slow.Sweep(t)
	flip := func(b []byte) []byte { b[70] ^= 1; return b }
	for name, c := range map[string]struct {
		file   string
		change func([]byte) []byte // nil removes the file
		want   string              // the value that holds; empty: an error
	}{
		"whole":                  {log4, func(b []byte) []byte { return b }, "5"},
		"torn end":               {log4, func(b []byte) []byte { return b[:len(b)-3] }, "4"},
		"zeros at the end":       {log4, func(b []byte) []byte { return append(b, make([]byte, 200)...) }, "5"},
		"damage below snapshot":  {log0, flip, "5"},
		"damage in the last log": {log4, flip, ""},
		"damage in the middle":   {log2, flip, ""},
		"a log is missing":       {log2, nil, ""},
		"damaged snapshot":       {snapshot2, flip, ""},
		"short snapshot":         {snapshot2, func(b []byte) []byte { return b[:len(b)-1] }, ""},
		"empty snapshot":         {snapshot2, func([]byte) []byte { return nil }, ""},
	} {
		m := vfs.NewMem()
		set := func(value string) []byte { return kt.Broker("", "log.retention.ms", value) }
		kt.Log(t, m, dataDir, snapshot2, 0, set("1"))
		kt.Log(t, m, dataDir, log0, 0, set("0"), set("1"))
		kt.Log(t, m, dataDir, log2, 2, set("2"), set("3"))
		kt.Log(t, m, dataDir, log4, 4, set("4"), set("5"))
		const dir = dataDir + "/" + Topic + "-0"
		b, err := vfs.ReadFile(m, dir+"/"+c.file)
		if err = errors.Join(err, m.Remove(dir+"/"+c.file)); err == nil && c.change != nil {
			err = vfs.WriteFileAtomic(m, dir, c.file, c.change(b))
		}
		if err != nil {
			t.Fatal(err)
		}
		k, err := Read(m, dataDir, 1)
		if c.want == "" && !errors.Is(err, errKraft) ||
			c.want != "" && (err != nil || k.Brokers[""]["log.retention.ms"] != c.want) {
			t.Errorf("%s: %+v, %v", name, k, err)
		}
	}
}

func TestBrokersAndAccess(t *testing.T) {
	m, gone := vfs.NewMem(), [16]byte{2}
	key := []byte("key")
	kt.Log(t, m, dataDir, log0, 0,
		kt.Broker("", "a", "all"), kt.Broker("1", "a", "mine"), kt.Broker("2", "a", "another node's"),
		kt.Broker("1", "b", "removed"), kt.Record(4, []byte{4}, kt.Text("1"), kt.Text("b"), []byte{0}),
		kt.Record(beginRecord), kt.Broker("", "c", "committed"), kt.Record(endRecord),
		kt.Record(beginRecord), kt.Broker("", "c", "aborted"), kt.Record(abortRecord),
		kt.ACL(1, "t", "User:a", 3, 2), kt.ACL(2, "t", "User:b", 3, 3), kt.Record(removeACLRecord, gone[:]),
		kt.User("a", []byte("salt"), key, key), kt.User("b", key, key, key),
		kt.Record(removeUserRecord, kt.Text("b"), []byte{1}), kt.Record(tokenRecord),
		kt.Record(beginRecord), kt.Broker("", "c", "unfinished"))
	k, err := Read(m, dataDir, 1)
	if err != nil {
		t.Fatal(err)
	}
	brokers := map[string]map[string]string{"": {"a": "all", "c": "committed"}, "1": {"a": "mine"}}
	acls := map[[16]byte]ACL{{1}: {ResourceType: 2, PatternType: 3, Operation: 3, Permission: 2, Resource: "t",
		Principal: "User:a", Host: "*"}}
	users := map[User]Credential{{"a", 1}: {Salt: []byte("salt"), StoredKey: key, ServerKey: key, Iterations: 4096}}
	if !reflect.DeepEqual(k.Brokers, brokers) || !maps.Equal(k.ACLs, acls) || !reflect.DeepEqual(k.Users, users) ||
		!maps.Equal(k.Unread, map[string]bool{"delegation tokens": true}) {
		t.Errorf("%+v", k)
	}
	for _, whole := range [][]byte{kt.ACL(1, "t", "User:a", 3, 2), kt.User("a", key, key, key)} {
		for n := range len(whole) - 1 {
			if err := newKraft(1).record(whole[:n]); !errors.Is(err, errKraft) {
				t.Errorf("%x: %v", whole[:n], err)
			}
		}
	}
}
