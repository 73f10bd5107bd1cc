package bootstrap

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"sekali/internal/cluster/etcdmeta"
	"sekali/internal/textfile"
	"sekali/internal/vfs"
	"sekali/store"
)

// phase is how far a directory has come. Each is durable before the node reports it or acts on it.
type phase string

const (
	blank    phase = ""         // there is no file
	ready    phase = "ready"    // has a nonce, under which node 1 may count it as a founder
	founding phase = "founding" // is a founder whose etcd member has sent nothing yet
	joining  phase = "joining"  // needs a new etcd member, or has one that has not caught up
	member   phase = "member"
)

// record is the content of sekali.cluster.
type record struct {
	Phase    phase    `json:"phase"`
	Node     int32    `json:"node"`
	Nodes    []string `json:"nodes"`
	Nonce    string   `json:"nonce,omitempty"`
	Cluster  string   `json:"cluster,omitempty"`  // names one founding
	Founders []string `json:"founders,omitempty"` // the nonces of the directories that took part in it

	clusterID string // of the directory's data at this start; not stored here
}

// unused reports whether the directory was never part of a cluster.
func (r record) unused() bool { return r.Phase == blank || r.Phase == ready }

func (r record) valid() bool {
	if r.Node < 1 || int(r.Node) > len(r.Nodes) {
		return false
	}
	return r.Phase == ready && r.Nonce != "" ||
		slices.Contains([]phase{founding, joining, member}, r.Phase) && r.Cluster != ""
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
	var r record
	if text, err := textfile.Decode(raw); err != nil || json.Unmarshal([]byte(text), &r) != nil || !r.valid() {
		return record{}, fmt.Errorf("%s is damaged; if the other nodes are healthy, remove that file and start this "+
			"node again", name)
	}
	if r.Phase == member && !etcdmeta.Exists(quorumDir(dir)) {
		r.Phase = joining
	}
	return r, nil
}

func (r record) write(files vfs.FS, dir string) error {
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(files, dir, store.ClusterFile, append(text, '\n'))
}

// checkList rejects a list other than the one that the directory's cluster was founded with.
func (r record) checkList(dir string, nodes []string) error {
	if r.Cluster == "" || slices.Equal(r.Nodes, nodes) {
		return nil
	}
	return fmt.Errorf("%s belongs to a cluster of %s, but --cluster lists %s; use the same list in the same order, "+
		"or an empty directory", dir, strings.Join(r.Nodes, ","), strings.Join(nodes, ","))
}

func quorumDir(dir string) string { return path.Join(dir, store.QuorumDir) }
