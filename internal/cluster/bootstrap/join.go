package bootstrap

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/etcdmeta"
	"sekali/internal/storage/store"
)

const (
	// Surveys repeat after a pause that grows from pollMin to pollMax.
	pollMin, pollMax = 10 * time.Millisecond, 250 * time.Millisecond
	// logEvery repeats the line that says whom the node waits for.
	logEvery = 30 * time.Second
)

// restartTimeout bounds the survey before a member's restart, which a silent peer must not hold up.
var restartTimeout = 300 * time.Millisecond

// join takes the steps that decide gives until the etcd member runs, and then waits for a quorum.
func (m *Member) join(ctx context.Context) error {
	id := mathrand.Uint64() | 1 // of the etcd member that this process asks for, if it needs one
	for pause := pollMin; m.etcd.Load() == nil; {
		own, timeout := *m.record.Load(), callTimeout
		if own.runs() {
			timeout = restartTimeout
		}
		replies := m.survey(ctx, timeout)
		own = *m.record.Load() // with what the survey has shown
		s, err := decide(own, m.instance, replies)
		if ctx.Err() != nil {
			return ctx.Err()
		}

		if err == nil {
			err = m.take(ctx, own, s, id)
		}
		if errors.Is(err, etcdmeta.ErrJoin) || errors.Is(err, etcdmeta.ErrDisputed) {
			s.brief = "this node's etcd member could not start, and tries again"
			s.why = "trying again: " + err.Error()
		} else if err != nil {
			return err
		}

		// A step that has changed the phase is followed by the next one at once.
		if m.etcd.Load() == nil && m.record.Load().Phase == own.Phase {
			m.reportWait(s.brief, s.why)
			clock.SleepUnless(m.clock, pause, ctx.Done())
			pause = min(2*pause, pollMax)
		}
	}

	if err := m.awaitQuorum(ctx); err != nil {
		return err
	}
	if m.record.Load().Phase == joining {
		m.Meta().Flush()
		return m.becomeMember()
	}
	return nil
}

// becomeMember records that the etcd member's files are to be kept from now on.
func (m *Member) becomeMember() error {
	// etcd does not flush the entries of all the directories that it makes.
	for _, below := range []string{"/member/snap", "/member", ""} {
		if err := m.cfg.Store.FS.SyncDir(m.etcdCfg.Dir + below); err != nil {
			return err
		}
	}

	m.saving.Lock()
	defer m.saving.Unlock()
	own := *m.record.Load()
	own.Phase, own.Single = member, 0
	return m.save(own)
}

// take carries out a step. id is that of the etcd member to ask for, if the node needs a new one.
func (m *Member) take(ctx context.Context, own record, s step, id uint64) error {
	switch s.action {
	case prepare:
		own.Phase, own.Nonce = ready, rand.Text()
		return m.save(own)
	case found:
		own.Phase = founding
		own.Cluster, own.Founders = rand.Text(), []string{own.Nonce}
		for _, r := range s.from {
			own.Founders = append(own.Founders, r.Nonce)
		}
		return m.save(own)
	case adopt:
		own.Phase = founding
		own.Cluster, own.Founders = s.from[0].Cluster, s.from[0].Founders
		return m.save(own)
	case replace:
		return m.rejoin(ctx, own, s.from, id)
	case run:
		if own.Phase == member {
			return m.restart(ctx, own, s)
		}
		return m.startEtcd(ctx, own, m.etcdCfg)
	}
	return nil
}

// rejoin asks the peers to replace this node's etcd member by id, and starts that. If none can, it changes nothing.
func (m *Member) rejoin(ctx context.Context, own record, peers []reply, id uint64) error {
	if m.dismissed && slices.ContainsFunc(peers, func(p reply) bool { return p.roster().Member(m.NodeID).Vacant }) {
		return fmt.Errorf("this node %w by `sekali cluster replace`, and its place is kept for a successor. If it is to "+
			"return instead, move %s aside and start it again", etcdmeta.ErrReplaced, etcdmeta.MemberDir(m.etcdCfg.Dir))
	}

	for _, p := range peers {
		ask := request{Instance: m.instance, Member: id, Cluster: p.Cluster, ClusterID: own.clusterID}
		p = m.call(ctx, p.node, ask, 2*replaceTimeout+callTimeout)
		if !p.Replaced {
			continue
		}

		m.saving.Lock()
		roster, _ := withMoves(p.roster(), m.Roster())
		own.Nodes = p.Nodes
		own.Members, own.MembersRev = &roster, p.MembersRev
		own.Phase, own.Nonce = joining, ""
		own.Cluster, own.Founders = p.Cluster, p.Founders
		err := m.save(own)
		m.saving.Unlock()
		if err != nil {
			return err
		}

		m.warnOfNames(ctx, p.Etcd)
		cfg := m.etcdCfg
		cfg.Member, cfg.Peers = id, p.Etcd
		return m.startEtcd(ctx, own, cfg)
	}
	return nil
}

// startEtcd starts the directory's member, or a new one in place of what an interrupted start has left.
func (m *Member) startEtcd(ctx context.Context, own record, cfg etcdmeta.Config) error {
	cfg.Token = own.Cluster
	if cfg.Member == 0 {
		cfg.Peers = own.peers().Addrs
		for node, addr := range cfg.Peers {
			cfg.Peers[node] = etcdAddr(addr)
		}
	}

	if own.Phase != member {
		if err := m.clearMember(own); err != nil {
			return err
		}
	}
	if own.Phase != importing {
		cfg.Created = m.becomeMember
	}

	etcd, err := etcdmeta.Open(ctx, cfg)
	if err != nil {
		return err
	}
	if own.Phase == importing {
		if err := m.importSingle(ctx, own, etcd); err != nil {
			return errors.Join(err, etcd.Close())
		}
	}

	m.etcd.Store(etcd)
	switch {
	case cfg.Member != 0:
		m.log.Info("joining the cluster with a new etcd member", "node", m.NodeID)
	case own.Phase == founding:
		m.log.Info("founding the cluster", "node", m.NodeID)
	}
	return nil
}

// awaitQuorum returns when a majority has confirmed the metadata. It keeps surveying meanwhile: peers that start later
// may show that this node is out of place.
func (m *Member) awaitQuorum(ctx context.Context) error {
	ctx, end := context.WithCancelCause(ctx)
	surveyed := make(chan struct{})
	go func() {
		defer close(surveyed)
		for clock.SleepUnless(m.clock, time.Second, ctx.Done()) {
			own := *m.record.Load()
			own.Phase = member // the member runs already, so decide only has to say what it waits for
			if s, err := decide(own, m.instance, m.survey(ctx, callTimeout)); err != nil {
				end(err)
			} else if nodes := m.Meta().Differing(); len(nodes) > 0 {
				differs := fmt.Sprintf("the metadata of nodes %v differs from this node's; ", nodes)
				m.reportWait(differs+s.brief, differs+s.why)
			} else if ctx.Err() == nil {
				m.reportWait(s.brief, s.why)
			}
		}
	}()

	etcd := m.etcd.Load()
	err := etcd.Verify(ctx)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}

	end(nil)
	<-surveyed
	if failure := m.Err(); failure != nil {
		return failure
	}
	return err
}

func (m *Member) save(r record) error {
	if m.recordDamaged {
		if err := m.setAside(store.ClusterFile, "was damaged"); err != nil {
			return err
		}
		m.recordDamaged = false
	}
	if err := r.write(m.cfg.Store.FS, m.cfg.Store.Dir); err != nil {
		return err
	}
	m.use(r)
	return nil
}

// use puts a record into force.
func (m *Member) use(r record) {
	m.record.Store(&r)
	if m.Net != nil {
		m.Net.SetMembers(r.peers())
	}
}

// reportWait passes brief to Config.Waiting, and logs why: a new text at once, and an old one now and then.
func (m *Member) reportWait(brief, why string) {
	if brief != "" && m.cfg.Waiting != nil {
		m.cfg.Waiting(brief)
	}

	if now := m.clock.Mono(); why != "" && (why != m.waitingFor || now-m.loggedAt >= logEvery) {
		m.waitingFor, m.loggedAt = why, now
		m.log.Warn("waiting for the cluster", "node", m.NodeID, "reason", why)
	}
}
