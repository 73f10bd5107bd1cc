package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"sekali/internal/cluster/etcdmeta"
	"sekali/internal/cluster/metacheck"
	report "sekali/internal/cluster/status"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

const dismissal = "the cluster had removed this directory's etcd member, as it does after a start on another " +
	"directory and after healing"

// inspect verifies the files of the directory's etcd member, before it can vote with them (R17).
func (m *Member) inspect() (err error) {
	own, dir := m.record.Load(), quorumDir(m.cfg.Store.Dir)
	if own.Phase == joining && own.Cluster != "" && len(own.roster().Members) == 1 && !etcdmeta.Exists(dir) {
		return fmt.Errorf("etcd: %s has no raft log, and no other node has the metadata. If it was moved or is not "+
			"mounted, put it back. Otherwise copy %s, and then run `sekali cluster detach`, which keeps every "+
			"partition, and `sekali cluster init`", etcdmeta.MemberDir(dir), m.cfg.Store.Dir)
	}
	if own.Phase != member {
		return nil
	}

	if m.dismissed {
		m.log.Warn(dismissal + "; the node keeps its logs, and asks for a new member")
		own = new(*own)
		own.Phase = joining
		m.record.Store(own)
		return nil
	}

	m.files, err = metacheck.Inspect(dir)
	if err == nil && m.cfg.Doubted != nil {
		m.doubted = m.cfg.Doubted(etcdmeta.RevisionOf(m.files))
	}
	return m.distrust(err)
}

// distrust has the node ask for a new etcd member if err is damage, and returns any other error. No file changes until
// a majority has granted one.
func (m *Member) distrust(err error) error {
	damage, ok := errors.AsType[*metacheck.Damage](err)
	if !ok {
		return err
	}

	m.saving.Lock()
	defer m.saving.Unlock()
	own := *m.record.Load()
	if len(own.roster().Members) == 1 {
		return fmt.Errorf("etcd: %w; no other node has the metadata. Copy %s, and then run `sekali cluster detach`, "+
			"which keeps every partition, and `sekali cluster init`", err, m.cfg.Store.Dir)
	}

	m.log.Error("this node's etcd member cannot be trusted and does not start; the node keeps its logs, and copies the "+
		"metadata once a majority is up without it", "err", err)
	m.damage = damage
	own.Phase = joining
	m.record.Store(&own)
	return nil
}

// restart starts the directory's member once nothing that the peers say speaks against it.
func (m *Member) restart(ctx context.Context, own record, s step) (err error) {
	s, err = m.awaitTurn(ctx, own, s)
	if err != nil {
		return err
	}

	// Name the members that are known to run, so that they can be consulted about this one's files.
	cfg := m.etcdCfg
	cfg.Files, cfg.Running = m.files, map[int32]string{}
	for _, r := range s.from {
		for _, id := range []int32{r.node, r.Leader} { // a busy leader may have missed the survey
			if r.Applied != nil && id != m.NodeID && own.roster().Has(id) {
				cfg.Running[id] = etcdAddr(m.Roster().Member(id).Peer)
			}
		}
	}

	if err := etcdmeta.Consult(ctx, cfg); err != nil {
		return m.distrust(err)
	}
	return m.startEtcd(ctx, own, cfg)
}

// clearMember makes way for a new etcd member. What may have been part of the cluster is set aside.
func (m *Member) clearMember(own record) error {
	files, dir := m.cfg.Store.FS, etcdmeta.MemberDir(m.etcdCfg.Dir)
	there, err := vfs.Exists(files, dir)
	if err != nil {
		return err
	}

	keep := there && own.Phase == joining && !m.cleared
	m.cleared = true
	if !keep {
		return vfs.RemoveAll(files, dir)
	}

	if err := etcdmeta.FreeReserved(files, m.etcdCfg.Dir); err != nil {
		m.log.Warn("cannot free space for the new etcd member", "err", err)
	}
	m.aside = m.asideName(dir)
	if err := files.Rename(dir, m.aside); err != nil {
		return err
	}
	m.log.Warn("the files of this node's former etcd member were set aside", "path", m.aside)
	return files.SyncDir(path.Dir(dir))
}

// Findings is what the operator should know about the node's metadata.
func (m *Member) Findings() (all []report.Finding) {
	all = slices.Concat(m.rewritten, m.foreign.findings(m.Roster()))
	if m.aside != "" {
		cause := "raft's log or " + store.ClusterFile + " was missing or damaged, or a join was interrupted"
		help := "check the disk"
		if m.damage != nil {
			cause = m.damage.Error()
		} else if m.dismissed {
			cause, help = dismissal, "no command is needed"
		}
		all = append(all, report.Finding{Kind: report.KindMetadataRebuilt, Resolved: true,
			Text: cause + "; the metadata was copied from the other nodes",
			Help: help + "; the old files are in " + m.aside})
	}

	for _, node := range m.Meta().Differing() {
		all = append(all, report.Finding{Kind: report.KindMetadataDiffers,
			Text: fmt.Sprintf("the metadata of node %d differs from this node's", node),
			Help: fmt.Sprintf("keep the directory of node %d, which may hold records that no other has, and read its log",
				node)})
	}
	return all
}
