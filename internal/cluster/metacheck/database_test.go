package metacheck

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"
)

// sample is a database of eight empty writes by member 1, whose digests are off by skew.
func sample(t testing.TB, skew uint64) []byte {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	name := filepath.Join(t.TempDir(), "db")
	db, err := bolt.Open(name, 0o600, &bolt.Options{PageSize: pageMin, NoSync: true, NoGrowSync: true})
	must(err)
	must(db.Update(func(tx *bolt.Tx) error {
		for _, b := range schema.AllBuckets {
			_, err := tx.CreateBucket(b.Name())
			must(err)
		}
		var tally Tally
		for rev, slot := int64(2), []byte(SlotPrefix+"1"); rev < 10; rev++ {
			kv := &mvccpb.KeyValue{Key: slot, CreateRevision: 2, ModRevision: rev, Version: rev - 1,
				Value: Seal{Writer: 1, Rev: rev - 1, Digest: tally.Digest + skew}.Encode(slot)}
			tally.Apply(kv, false)
			value, err := proto.Marshal(kv)
			must(err)
			must(tx.Bucket(schema.Key.Name()).Put(mvcc.RevToBytes(mvcc.Revision{Main: rev}, mvcc.NewRevBytes()), value))
		}
		return tx.Bucket(schema.Meta.Name()).Put(schema.MetaConsistentIndexKeyName, binary.BigEndian.AppendUint64(nil, 9))
	}))
	must(db.Close())
	data, err := os.ReadFile(name)
	must(err)
	return data
}

func TestOnlyOwnDigestsCount(t *testing.T) {
	if d, err := ReadDatabase(sample(t, 0), 1); err != nil || d.Rev != 9 || d.Sealed != 8 {
		t.Errorf("a sound database: %+v, %v", d, err)
	}
	if _, err := ReadDatabase(sample(t, 1), 1); err == nil {
		t.Error("accepted a database that contradicts its member's seals")
	}
	if d, err := ReadDatabase(sample(t, 1), 2); err != nil || d.Sealed != 0 {
		t.Errorf("with another member's wrong seals: %+v, %v", d, err)
	}
}

func TestErrorOfTheMachineIsNoDamage(t *testing.T) {
	for errno, want := range map[syscall.Errno]bool{syscall.EMFILE: false, syscall.EACCES: false, syscall.ENOENT: true} {
		if _, got := errors.AsType[*Damage](blame("db", &os.PathError{Err: errno})); got != want {
			t.Errorf("%v: damage is %v", errno, got)
		}
	}
}

func FuzzReadDatabase(f *testing.F) {
	f.Add(sample(f, 0))
	f.Fuzz(func(t *testing.T, data []byte) {
		if d, err := ReadDatabase(data, 1); err == nil && !d.Continues(d.Claim()) {
			t.Fatalf("revision %d is not part of its own history", d.Rev)
		}
	})
}
