// Package kraft reads the metadata log that Apache Kafka keeps in a log directory.
package kraft

import (
	"encoding/binary"
	"errors"
	"fmt"
	iofs "io/fs"
	"path"
	"strconv"
	"strings"

	"sekali/internal/vfs"
)

// Types of the records of Kafka's own metadata that say what is set for a topic and where its partitions are, the kind
// of resource a topic is, and the tag of the replicas in a change of a partition.
const (
	kraftTopicRecord     = 2
	kraftPartitionRecord = 3
	kraftConfigRecord    = 4
	kraftChangeRecord    = 5
	kraftRemoveRecord    = 9

	kraftTopicResource = 2
	kraftReplicasTag   = 2
)

const (
	brokerResource = 4
	groupResource  = 32
)

var unreadResources = map[byte]string{16: "client metrics subscriptions"}

// Topic is the name under which Kafka keeps its metadata.
const Topic = "__cluster_metadata"

var errKraft = errors.New("store: malformed record of Kafka's metadata")

// Read reads the metadata that Kafka keeps in the directory of a node: its newest snapshot and what follows in the
// log. The end of the log may be torn; other damage, or a missing file, is an error. Nil: there is no such metadata.
func Read(fs vfs.FS, dir string, node int32) (*Metadata, error) {
	dir = path.Join(dir, Topic+"-0")
	names, err := fs.ReadDir(dir)
	if errors.Is(err, iofs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("store: %w", err)
	}
	k := newKraft(node)
	snapshot := ""
	var logs []string
	for _, name := range names { // sorted: the last snapshot is the newest
		if strings.HasSuffix(name, ".checkpoint") {
			snapshot = name
		} else if strings.HasSuffix(name, ".log") {
			logs = append(logs, name)
		}
	}
	if snapshot != "" {
		if err := k.readSnapshot(fs, path.Join(dir, snapshot)); err != nil {
			return nil, err
		}
		if _, err := fmt.Sscanf(snapshot, "%d-", &k.from); err != nil {
			return nil, fmt.Errorf("%w: %s: %w", errKraft, snapshot, err)
		}
	}
	for i, name := range logs {
		if err := k.readLog(fs, path.Join(dir, name), i == len(logs)-1); err != nil {
			return nil, err
		}
	}
	return k, nil
}

// Metadata is what Kafka's metadata says of topics, brokers and users, record by record.
type Metadata struct {
	from  int64 // records of the log below it are in the snapshot
	Sets  map[string]map[string]string
	Names map[[16]byte]string
	node  int32
	Held  map[[16]byte]map[int32]bool // partitions that have a replica on the node

	// Brokers are the run-time settings of all brokers (key "") and of the node (its id as key).
	Brokers map[string]map[string]string
	Groups  map[string]map[string]string // settings by group id
	ACLs    map[[16]byte]ACL
	Users   map[User]Credential
	// Unread names the features that have records which this package does not decode.
	Unread map[string]bool

	copies  map[partition]copyState
	quotas  map[string]Quota // by Name
	next    int64            // the offset at which the log must continue
	pending [][]byte         // records of an open metadata transaction; nil outside one
}

func newKraft(node int32) *Metadata {
	return &Metadata{node: node, Sets: map[string]map[string]string{}, Names: map[[16]byte]string{},
		Held: map[[16]byte]map[int32]bool{}, Brokers: map[string]map[string]string{}, ACLs: map[[16]byte]ACL{},
		Users: map[User]Credential{}, Unread: map[string]bool{}, Groups: map[string]map[string]string{},
		quotas: map[string]Quota{}, copies: map[partition]copyState{}}
}

// record applies one record: version of the frame, type and version as varints, then fields of the flexible kind.
func (k *Metadata) record(b []byte) error {
	f := fields{b: b}
	f.uvarint()
	kind, version := f.uvarint(), f.uvarint()
	if handled, err := k.transaction(kind, b); handled {
		return err
	}
	switch kind {
	case kraftTopicRecord, kraftRemoveRecord, kraftConfigRecord, aclRecord, removeACLRecord, userRecord,
		removeUserRecord, quotaRecord:
		if version > 0 {
			return fmt.Errorf("%w: type %d has version %d, that of a newer Kafka", errKraft, kind, version)
		}
	case kraftPartitionRecord, kraftChangeRecord:
		if version > 2 {
			return fmt.Errorf("%w: type %d has version %d, that of a newer Kafka", errKraft, kind, version)
		}
	}
	switch kind {
	case kraftTopicRecord:
		name := f.text()
		k.Names[f.id()] = name
	case kraftRemoveRecord:
		id := f.id()
		delete(k.Sets, k.Names[id])
		delete(k.Names, id)
		delete(k.Held, id)
	case kraftPartitionRecord:
		n, id := f.int32(), f.id()
		if replicas, isr := f.nodes(), f.nodes(); !f.bad {
			k.hold(id, n, replicas)
			k.noteISR(id, n, isr)
		}
	case kraftChangeRecord:
		n, id := f.int32(), f.id()
		for left := f.uvarint(); left > 0 && !f.bad; left-- {
			tag, value := f.uvarint(), fields{b: f.bytes(f.uvarint())}
			if f.bad || tag != kraftReplicasTag && tag != isrTag {
				continue
			}
			switch nodes := value.nodes(); {
			case value.bad:
				f.bad = true
			case tag == isrTag:
				k.noteISR(id, n, nodes)
			default:
				k.hold(id, n, nodes)
			}
		}
	case kraftConfigRecord:
		k.setting(&f)
	default:
		k.access(kind, &f)
	}
	if f.bad {
		return errKraft
	}
	return nil
}

// setting applies the change of one setting; a null value removes it.
func (k *Metadata) setting(f *fields) {
	resource, owner, name := f.bytes(1)[0], f.text(), f.text()
	null := len(f.b) > 0 && f.b[0] == 0
	value := f.text()
	sets := k.Sets
	switch {
	case f.bad:
		return
	case resource == brokerResource && (owner == "" || owner == strconv.Itoa(int(k.node))):
		sets = k.Brokers
	case resource == groupResource:
		sets = k.Groups
	case resource != kraftTopicResource:
		if feature := unreadResources[resource]; feature != "" && !null {
			k.Unread[feature] = true
		}
		return
	}
	if null {
		delete(sets[owner], name)
		return
	}
	if sets[owner] == nil {
		sets[owner] = map[string]string{}
	}
	sets[owner][name] = value
}

// fields reads the fields of a record one by one; bad: it ended too early.
type fields struct {
	b   []byte
	bad bool
}

func (f *fields) uvarint() uint64 {
	v, n := binary.Uvarint(f.b)
	if n <= 0 {
		f.bad, f.b = true, nil
		return 0
	}
	f.b = f.b[n:]
	return v
}

func (f *fields) bytes(n uint64) []byte {
	if n > uint64(len(f.b)) {
		f.bad, f.b = true, nil
		return make([]byte, min(n, uint64(len([16]byte{}))))
	}
	b := f.b[:n]
	f.b = f.b[n:]
	return b
}

// text is a compact string: its length and one, 0 for null, and its bytes.
func (f *fields) text() string { return string(f.bytes(max(f.uvarint(), 1) - 1)) }

func (f *fields) int32() int32 { return int32(binary.BigEndian.Uint32(f.bytes(4))) }

func (f *fields) id() [16]byte { return [16]byte(f.bytes(uint64(len([16]byte{})))) }
