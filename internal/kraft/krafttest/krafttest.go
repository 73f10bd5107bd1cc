// Package krafttest writes files of Kafka's metadata log for tests.
package krafttest

import (
	"encoding/binary"
	"errors"
	"testing"

	"sekali/batch"
	"sekali/internal/vfs"
)

// Log makes a file of Kafka's metadata: each record a batch of its own, from an offset on.
func Log(t *testing.T, m vfs.FS, dataDir, name string, from int64, records ...[]byte) {
	t.Helper()
	var all []byte
	for i, r := range records {
		var b batch.Builder
		b.Add(batch.Record{Value: r})
		v := b.Done(0, -1, -1, -1)
		v.Stamp(from+int64(i), 1)
		all = append(all, v...)
	}
	dir := dataDir + "/__cluster_metadata-0"
	if err := errors.Join(m.MkdirAll(dir, 0o755), vfs.WriteFileAtomic(m, dir, name, all)); err != nil {
		t.Fatal(err)
	}
}

// Text is a compact string.
func Text(s string) []byte { return append(binary.AppendUvarint(nil, uint64(len(s)+1)), s...) }

// Record is a record of version 0 with these fields.
func Record(kind byte, fields ...[]byte) []byte {
	b := []byte{1, kind, 0}
	for _, f := range fields {
		b = append(b, f...)
	}
	return append(b, 0) // no tags
}

// Set gives a topic a setting.
func Set(topic, name, value string) []byte {
	return Record(4, []byte{2}, Text(topic), Text(name), Text(value))
}

// Broker gives a broker a run-time setting; the node "" is all of them.
func Broker(node, name, value string) []byte {
	return Record(4, []byte{4}, Text(node), Text(name), Text(value))
}

// ACL is a literal ACL on a topic, for any host. Operation and permission are Kafka's numbers.
func ACL(id byte, topic, principal string, operation, permission byte) []byte {
	uuid := [16]byte{id}
	return Record(18, uuid[:], []byte{2}, Text(topic), []byte{3}, Text(principal), Text("*"),
		[]byte{operation, permission})
}

// User is a credential for SCRAM-SHA-256 with 4096 iterations.
func User(name string, salt, storedKey, serverKey []byte) []byte {
	return Record(11, Text(name), []byte{1}, Text(string(salt)), Text(string(storedKey)), Text(string(serverKey)),
		[]byte{0, 0, 16, 0})
}

// Partition says which nodes have a replica of a partition.
func Partition(id [16]byte, n byte, nodes ...byte) []byte {
	return Record(3, []byte{0, 0, 0, n}, id[:], nodeList(nodes), nodeList(nodes))
}

// ISR changes the in-sync replicas of a partition, which at first are all its replicas.
func ISR(id [16]byte, n byte, nodes ...byte) []byte {
	list := nodeList(nodes)
	b := Record(5, []byte{0, 0, 0, n}, id[:], []byte{1, 0, byte(len(list))}, list)
	return b[:len(b)-1]
}

// Moved says that other nodes have the partition now.
func Moved(id [16]byte, n byte, nodes ...byte) []byte {
	list := nodeList(nodes)
	leader, replicas := []byte{1, 4, 0, 0, 0, 9}, []byte{2, byte(len(list))}
	b := Record(5, []byte{0, 0, 0, n}, id[:], []byte{2}, leader, replicas, list)
	return b[:len(b)-1]
}

func nodeList(nodes []byte) []byte {
	b := []byte{byte(len(nodes) + 1)}
	for _, n := range nodes {
		b = append(b, 0, 0, 0, n)
	}
	return b
}
