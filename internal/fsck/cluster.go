package fsck

import (
	"fmt"
	"io"
	"path"
	"strings"

	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

// A cluster node's directory is checked against its copy of the metadata, which may lag, and against its list of
// replicas. Its logs may end in an uncommitted tail however the node stopped, so they are judged as after a crash. A
// repair changes no batch: other bytes at the same offset and epoch would make the replicas differ unnoticed.

// nodeFormat checks the marker and the features of a cluster node.
func (k *checker) nodeFormat() error {
	mend := func() {
		k.mend(fmt.Sprintf("write %s and %s anew, for a cluster node", store.FormatFile, store.FeaturesFile),
			store.WriteClusterFormat)
	}
	if err := k.features(mend); err != nil {
		return err
	}

	b, _, err := k.read(store.FormatFile)
	if err != nil {
		return err
	}
	if _, err := store.DecodeFormat(b); err != nil {
		k.damage(store.FormatFile, 0, ruleFormat, "it is missing or damaged", "write it anew: "+k.repairCommand())
		mend()
	}
	return nil
}

// nodeMetadata reads the list of replicas and the copy of the metadata.
func (k *checker) nodeMetadata(node int32) {
	k.epoch = -1 // each partition has its own
	var err error
	k.replicas, err = store.ReadReplicas(k.fs, k.dir)
	if err != nil {
		k.damage(store.ReplicasFile, -1, ruleCatalog, err.Error(), "the next start writes it anew and takes each replica "+
			"without a directory for lost; until then a repair cannot mark a copy")
	}

	var servers map[string]map[string]string
	state, _, err := meta.Read(k.dir, k.fs)
	if err == nil {
		k.topics, servers, err = store.ReadCatalog(state)
	}
	if err != nil {
		k.topics = nil
		k.note(meta.LogName, ruleCatalog, "the copy of the cluster's metadata cannot be read, so the settings of topics "+
			"are not known: "+err.Error(), "the next start writes it anew")
		return
	}

	k.catalog, k.gaps = true, store.Adopted(state)
	k.changed(servers, node)
}

// hosts reports whether the directory is to hold a partition.
func (k *checker) hosts(tp store.TP) bool {
	if !k.node {
		return true
	}
	if k.replicas.Copies == nil {
		id, err := store.ReadPartitionID(k.fs, path.Join(k.dir, tp.String()))
		return err == nil && id == tp.ID
	}
	_, listed := k.replicas.Copies[store.Replica{ID: tp.ID, Partition: tp.Partition}]
	return listed
}

// unlistedReplica judges the directory of a partition that the copy of the metadata does not show here.
func (k *checker) unlistedReplica(tp store.TP) *partCheck {
	var err error
	tp.ID, err = store.ReadPartitionID(k.fs, path.Join(k.dir, tp.String()))
	if err == nil && k.hosts(tp) {
		return k.part(tp, nil)
	}

	k.note(tp.String(), ruleCatalog, "not among this node's replicas, and not checked",
		"the next start decides by the cluster's metadata; it sets records of an unknown topic aside as -stray")
	return nil
}

// nodeFile knows the names that only a cluster node has.
func nodeFile(name string) bool {
	return name == store.FeaturesFile || name == store.ReplicasFile || strings.HasPrefix(name, store.ClusterFile) ||
		strings.HasPrefix(name, store.QuorumDir) || strings.HasPrefix(name, store.IncarnationsFile) ||
		strings.HasPrefix(name, store.StopFile) || name == store.CutDir
}

// changesRecords reports whether the repair would do more than have derived files rebuilt.
func (r *repair) changesRecords() bool {
	return r.cuts() || len(r.breaches) > 0 || len(r.shrunk) > 0 || r.newStart >= 0 || r.id != (store.TopicID{})
}

// spareRecords replaces a repair that would change records by marking the copy as lost.
func (p *partCheck) spareRecords() {
	replica := store.Replica{ID: p.id, Partition: p.out.Partition}
	marked, listed := p.k.replicas.Copies[replica]
	if !marked && (p.fix == nil || !p.fix.changesRecords()) {
		return
	}

	help := "a running node restores damaged batches from another replica, if there is one, once a read or the scrub " +
		"meets them; to have the next start see to the copy at once, mark it as lost first: " + p.k.repairCommand()
	if marked {
		help = "start the node: it replaces the copy from another replica, unless it is the last one in sync"
		p.damage("", -1, -1, ruleCatalog, "a repair has marked this copy as lost", "")
	}
	for i := range p.finds.list {
		if f := &p.finds.list[i]; f.Level == levelDamage {
			f.Help = help
		}
	}

	p.fix, p.out.fix = nil, nil
	p.out.marked = marked
	if listed && !marked {
		p.out.fix = &repair{part: p.out, dir: p.dir, lost: &replica}
		if p.unnamed && !p.gone {
			p.out.fix.id = p.id
		}
	}
}

func (r *repair) describeLost(w io.Writer) {
	fmt.Fprintf(w, "  mark the copy as lost in %s and leave its records as they are: at its next start the node leaves\n"+
		"  the in-sync set and replaces the copy from another replica, unless it is the last one in sync\n",
		store.ReplicasFile)
	if r.id != (store.TopicID{}) {
		fmt.Fprintf(w, "  write the topic id %s into %s\n", r.id, r.path(store.TopicIDFile))
	}
}

// markLost files the mark before the directory gets an id with which it could pass for whole.
func (r *repair) markLost(fs vfs.FS, dir string) error {
	replicas, err := store.ReadReplicas(fs, dir)
	if err != nil {
		return err
	}

	replicas.Copies[*r.lost] = true
	if err := store.WriteReplicas(fs, dir, replicas); err != nil || r.id == (store.TopicID{}) {
		return err
	}
	return store.WritePartitionID(fs, r.dir, r.id)
}

// checkQuorum adds the damage of the node's etcd member, if it has one.
func (r *Report) checkQuorum(o Options) error {
	dir := path.Join(r.Dir, store.QuorumDir)
	if there, err := vfs.Exists(o.FS, path.Join(dir, "member")); err != nil || !there {
		return err
	}

	if err := o.Quorum(dir); err != nil {
		r.Damage++
		r.Findings = append(r.Findings, Finding{levelDamage, dir, -1, -1, ruleFiles, err.Error(),
			"start the node while the others are up: it keeps its logs and copies the metadata; see docs/metadata.md"})
	}
	return nil
}

// onlyMarked reports whether there is damage, and all of it in copies that are marked as lost.
func (r *Report) onlyMarked() bool {
	n := 0
	for _, p := range r.Partitions {
		n += p.Damage * btoi(p.marked)
	}
	return n > 0 && n == r.Damage
}

const startToReplace = "What is damaged is marked as lost; no record was restored or removed. Start the node: it " +
	"restores what another replica has, and `sekali cluster status` lists what none has."
