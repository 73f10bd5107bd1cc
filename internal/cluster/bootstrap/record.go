package bootstrap

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"sekali/internal/base/textfile"
	"sekali/internal/cluster"
	"sekali/internal/cluster/etcdmeta"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

// ErrDamaged is a sekali.cluster that cannot be decoded. Start rebuilds it if the Config names other nodes.
var ErrDamaged = errors.New("is damaged")

// phase is how far a directory has come. Each is durable before the node reports it or acts on it.
type phase string

const (
	blank     phase = ""          // there is no file
	ready     phase = "ready"     // has a nonce, under which the first node may count it as a founder
	founding  phase = "founding"  // is a founder whose etcd member has sent nothing yet
	joining   phase = "joining"   // needs a new etcd member, or has one that has not caught up
	importing phase = "importing" // was a single node, whose metadata is still to be copied into etcd
	member    phase = "member"
)

// record is the content of sekali.cluster.
type record struct {
	Phase    phase    `json:"phase"`
	Node     int32    `json:"node"`
	Nodes    []string `json:"nodes,omitempty"` // the founders' addresses
	Nonce    string   `json:"nonce,omitempty"`
	Cluster  string   `json:"cluster,omitempty"`  // names one founding
	Founders []string `json:"founders,omitempty"` // the nonces of the directories that took part in it

	// Members is the roster as of revision MembersRev. Without it the nodes are the founders, numbered from 1.
	Members    *cluster.Roster `json:"members,omitempty"`
	MembersRev meta.Rev        `json:"members_revision,omitempty"`
	SecretFile string          `json:"secret_file,omitempty"`
	Single     int32           `json:"single,omitempty"` // importing: the id that it had as a single node
	Move       Plan            `json:"move,omitempty"`   // to be carried out before the etcd member starts
	Rival      []string        `json:"rival,omitempty"`  // the addresses of a larger cluster that lists this node

	clusterID string // of the directory's data at this start; not stored here
}

func (r record) roster() cluster.Roster {
	if r.Members != nil {
		return *r.Members
	}
	return cluster.Founders(r.Nodes)
}

func (r record) peers() peer.Members {
	roster := r.roster()
	all := peer.Members{Cluster: r.Cluster, Addrs: map[int32]string{}, Removed: roster.Removed}
	for _, m := range roster.Members {
		all.Addrs[m.ID] = m.Peer
	}
	return all
}

// unused reports whether the directory was never part of a cluster.
func (r record) unused() bool { return r.Phase == blank || r.Phase == ready }

// runs reports whether the directory can start its etcd member without being given one.
func (r record) runs() bool { return r.Phase == founding || r.Phase == importing || r.Phase == member }

func (r record) valid() bool {
	if !r.roster().Has(r.Node) {
		return false
	}
	if r.Move != nil {
		if plan, err := ParsePlan(r.Move.String(), 1); err != nil || !maps.Equal(plan, r.Move) || plan[r.Node] == "" {
			return false
		}
	}

	if r.Phase == ready {
		return r.Nonce != ""
	}
	return slices.Contains([]phase{founding, joining, importing, member}, r.Phase) && r.Cluster != ""
}

// readRecord also looks at the other files: a directory that has lost its record or its etcd member needs a new
// member, and must never count as unused.
func readRecord(files vfs.FS, dir string) (record, error) {
	name := path.Join(dir, store.ClusterFile)
	raw, err := vfs.ReadFile(files, name)
	if errors.Is(err, fs.ErrNotExist) {
		hasData, err := vfs.Exists(files, path.Join(dir, store.FormatFile))
		if hasData || etcdmeta.Exists(quorumDir(dir)) {
			return record{Phase: joining}, err
		}
		return record{}, err
	} else if err != nil {
		return record{}, err
	}

	r, ok := decodeRecord(raw)
	if !ok {
		return record{}, fmt.Errorf("%s %w; start this node with its --cluster list, or with --join and --peer. It "+
			"keeps its logs, and writes the file anew once the other nodes are up", name, ErrDamaged)
	}

	// The file of a node that has served was put back if it shows an early phase, in which a start would found again.
	if r.Phase != member && r.Phase != joining && hasServed(files, dir) {
		if r.Phase == ready {
			return record{Phase: joining}, nil
		}
		r.Phase, r.Single = member, 0
	}
	if r.Phase == member && !etcdmeta.Exists(quorumDir(dir)) {
		r.Phase = joining
	}
	return r, nil
}

func hasServed(files vfs.FS, dir string) bool {
	ledger, err := store.ReadReplicas(files, dir)
	return err == nil && ledger.Rev > 0
}

// recordFile is a record with its checksum, which the file of an earlier version lacks.
type recordFile struct {
	record
	CRC *uint32 `json:"crc,omitempty"`
}

// checksum covers the members of a JSON object other than crc, known or not: sorted, and without white space.
func checksum(object []byte) uint32 {
	var members map[string]json.RawMessage
	_ = json.Unmarshal(object, &members) // the caller has encoded or decoded it
	delete(members, "crc")
	text, _ := json.Marshal(members) // likewise
	return crc32.Checksum(text, crc32.MakeTable(crc32.Castagnoli))
}

func decodeRecord(raw []byte) (record, bool) {
	var f recordFile
	text := textfile.Decode(raw)
	if json.Unmarshal([]byte(text), &f) != nil {
		return record{}, false
	}
	return f.record, f.valid() && (f.CRC == nil || *f.CRC == checksum([]byte(text)))
}

func (r record) write(files vfs.FS, dir string) error {
	text, err := json.Marshal(r)
	if err == nil {
		text, err = json.MarshalIndent(recordFile{r, new(checksum(text))}, "", "  ")
	}
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(files, dir, store.ClusterFile, append(text, '\n'))
}

// writeAddresses leaves the stored phase alone: the one in memory may only reflect a directory that is not mounted.
func (r record) writeAddresses(files vfs.FS, dir string) error {
	raw, err := vfs.ReadFile(files, path.Join(dir, store.ClusterFile))
	if stored, ok := decodeRecord(raw); ok && stored.Cluster == r.Cluster {
		r.Phase = stored.Phase
	} else if vfs.IgnoreMissing(err) != nil {
		return err
	}
	return r.write(files, dir)
}

// agrees reports whether a list is that of the founders, or gives every node that it names its present address. A
// cluster that grows from one node may lack some of them yet.
func (r record) agrees(nodes []string) bool {
	roster := r.roster()
	for i, addr := range nodes {
		if id := roster.FirstID() + int32(i); roster.Member(id).Peer != addr && !roster.Gone(id) && !r.awaits(id) {
			return slices.Equal(r.Nodes, nodes)
		}
	}
	return true
}

// awaits reports whether a cluster that has no founders, because `cluster init` began it, has never had a node.
func (r record) awaits(id int32) bool {
	roster := r.roster()
	return r.grown() && !roster.Has(id) && !roster.Gone(id)
}

// updated corrects a list for the moves of other nodes, so that a node which stays restarts with the list it had.
func (r record) updated(nodes []string) []string {
	if slices.Equal(r.Nodes, nodes) {
		return nodes
	}

	nodes = slices.Clone(nodes)
	for i := range nodes {
		if node := r.roster().Member(r.roster().FirstID() + int32(i)); node.Moves > 0 && node.ID != r.Node {
			nodes[i] = node.Peer
		}
	}
	return nodes
}

// list is the nodes as a message shows them.
func (r record) list() string {
	var all []string
	for _, m := range r.roster().Members {
		all = append(all, fmt.Sprintf("%s (node %d)", m.Peer, m.ID))
	}
	return strings.Join(all, ", ")
}

// checkFlags rejects a command line that contradicts the directory, or says too little for it.
func (r record) checkFlags(dir string, c Config) error {
	switch own := r.roster().Member(r.Node).Peer; {
	case r.Move != nil && !r.agrees(r.updated(c.Nodes)):
		return r.pendingMoveError(dir, "--cluster lists "+strings.Join(c.Nodes, ","))
	case r.Move != nil && c.Peer != "" && c.Peer != own:
		return r.pendingMoveError(dir, "--peer is "+c.Peer)
	case r.Phase == importing && !r.agrees(c.Nodes):
		return fmt.Errorf("`sekali cluster init` has made %s node %d at %s, but --cluster lists %s; to give it its "+
			"place in that list, run `sekali cluster detach --data %[1]s`, and then the same `sekali cluster init` with "+
			"--set sekali.cluster.nodes=%[4]s and this node's address as --peer", dir, r.Node, own, strings.Join(c.Nodes, ","))
	case r.Cluster != "" && !r.agrees(r.updated(c.Nodes)):
		return fmt.Errorf("%s belongs to a cluster of %s, but --cluster lists %s; if the nodes have new addresses, "+
			"run `sekali cluster move --data %[1]s %[3]s` on each that has moved; otherwise leave --cluster out",
			dir, r.list(), strings.Join(c.Nodes, ","))
	case r.Cluster != "" && c.Peer != "" && c.Peer != own:
		return fmt.Errorf("%s belongs to node %d at %s, but --peer is %s; if that is its new address, run "+
			"`sekali cluster move --data %[1]s %[2]d=%[4]s`, and list the nodes that move with it too; otherwise leave "+
			"--peer out", dir, r.Node, own, c.Peer)
	case len(c.Nodes)+len(c.Join) == 0 && own == "":
		return fmt.Errorf("%s has no %s, which says what cluster it belongs to; start it with --join HOST --peer ADDR, "+
			"or with the --cluster list of its founding", dir, store.ClusterFile)
	}
	return nil
}

// pendingMoveError is for a flag that contradicts the move. Either may be the one that is wrong.
func (r record) pendingMoveError(dir, flag string) error {
	return fmt.Errorf("%s has a pending move to %s, but %s; if the move is wrong, run `sekali cluster move --data %[1]s` "+
		"again with the right addresses, or with --cancel; otherwise put the new addresses into that flag",
		dir, r.Move, flag)
}

func quorumDir(dir string) string { return path.Join(dir, store.QuorumDir) }
