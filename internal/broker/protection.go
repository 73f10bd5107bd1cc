package broker

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"sekali/internal/access/safeguard"
	"sekali/internal/base/retention"
	"sekali/internal/broker/settings"
	"sekali/internal/cluster"
	"sekali/meta"
)

// singleKey has the safeguards of a node that is not in a cluster.
const singleKey = safeguard.NodePrefix + "single"

// protection keeps a node from coming up open when its security settings are missing: the metadata records what was
// enforced. It also keeps a restored node from serving beside the cluster that the backup was taken from.
type protection struct {
	pending []meta.Op // what is still to be written
	dormant bool      // the directory has safeguards, but this start has no listener to apply them to
	origin  originGuard
}

// check fails a start whose listeners are less protected than they were, unless the operator has asked for that.
func (p *protection) check(ctx context.Context, s *Server) error {
	state, rev, err := s.meta.Snapshot(ctx)
	if err != nil {
		return fmt.Errorf("broker: recorded protection: %w", err)
	}
	ever, err := safeguard.Had(state, rev)
	if err != nil {
		return fmt.Errorf("broker: recorded protection: %w", err)
	}

	required := requiredSafeguards(s, state, ever)
	if len(s.securities) == 0 { // only the program that has opened the directory reaches it
		p.dormant = len(required) > 0
		return nil
	}

	has := safeguards(s.securities, s.cfg.Security.Authorizer != "")
	removed := s.cfg.RemovedSafeguards().Without(has)
	lacks := required.Without(has).Without(removed)
	_, restored := state.Get(retention.RestoredKey)
	switch {
	case len(lacks) == 0:
		p.pending = safeguardRecords(s, state, has, ever.Without(removed).With(has))
		if gone := ever.With(required).Without(has); len(gone) > 0 && len(p.pending) > 0 {
			s.log.Warn("the node serves with less protection than its data has had", "lacks", gone.String())
		}
	case restored && s.cfg.RestoredOpen(): // a trial leaves the records as they are, for the next start
		s.log.Warn("the restored directory is served with less protection than its node had", "lacks", lacks.String())
	default:
		return lackError(s.cfg.Store.Dir, lacks, removed, restored)
	}

	replaced, err := p.origin.check(ctx, s, state)
	p.pending = append(p.pending, replaced...)
	return err
}

// checkImport is check for a directory of Kafka's, whose users and ACLs are known only once they are imported.
func (p *protection) checkImport(ctx context.Context, s *Server) error {
	had := safeguard.Signs(s.auth)
	if len(had) == 0 {
		return nil
	}

	if _, err := s.meta.Txn(ctx, nil, []meta.Op{had.Op(safeguard.Key), had.Op(safeguardKey(s))}); err != nil {
		return fmt.Errorf("broker: record Kafka's protection: %w", err)
	}
	return p.check(ctx, s)
}

// record writes what check has found, once.
func (p *protection) record(ctx context.Context, m meta.MetadataStore) error {
	if len(p.pending) == 0 {
		return nil
	}
	if _, err := m.Txn(ctx, nil, p.pending); err != nil {
		return err
	}
	p.pending = nil
	return nil
}

func lackError(dir string, lacks, removed safeguard.Set, restored bool) error {
	trial := ""
	if restored {
		trial = "For a trial without them, add --set " + settings.RestoredOpenSetting + "=true. "
	}
	return fmt.Errorf("broker: %s belongs to a node that had %s, and these settings lack that: others could read and "+
		"change its records. Start it with that node's security settings. %sTo remove that protection on purpose, "+
		"start it once with --set %s=%s", dir, lacks, trial, settings.RemoveSecuritySetting, lacks.With(removed).Words())
}

// safeguardKey is where this node's safeguards are recorded. Each node of a cluster has its own, because their
// settings change one restart at a time.
func safeguardKey(s *Server) string {
	if !s.clustered {
		return singleKey
	}
	return safeguard.NodePrefix + settings.NodeName(s.cfg.Cluster.NodeID)
}

// requiredSafeguards are those of this node's last start. A node that is new to the data needs all that the data has
// ever had.
func requiredSafeguards(s *Server, state *meta.State, ever safeguard.Set) safeguard.Set {
	if _, restored := state.Get(retention.RestoredKey); restored {
		return ever
	}
	if last, recorded := safeguard.Read(state, safeguardKey(s)); recorded {
		return last
	}
	if last, ran := unrecordedStart(s, state); ran {
		return last
	}
	return ever
}

// unrecordedStart reports whether this node has served the data without recording its safeguards, as releases up to
// 0.8.0 do, and returns those that it is known to have had then.
func unrecordedStart(s *Server, state *meta.State) (last safeguard.Set, ran bool) {
	if !s.clustered {
		detached := false // from a cluster, whose nodes have records
		state.Range(safeguard.NodePrefix, func(meta.Item) bool {
			detached = true
			return false
		})
		return nil, !detached
	}

	var published map[string]string
	it, ran := state.Get(cluster.SettingsPrefix + settings.NodeName(s.cfg.Cluster.NodeID))
	if json.Unmarshal(it.Value, &published) == nil && published["authorizer.class.name"] != "" {
		last = safeguard.Set{safeguard.Authorizer}
	}
	return last, ran
}

// safeguardRecords returns the changes that record a start. Data that has never had a safeguard needs no record.
func safeguardRecords(s *Server, state *meta.State, has, ever safeguard.Set) []meta.Op {
	ops := []meta.Op{{Key: retention.RestoredKey}}
	if _, recorded := state.Get(safeguard.Key); recorded || len(ever) > 0 {
		ops = append(ops, ever.Op(safeguard.Key), has.Op(safeguardKey(s)))
	}
	if s.clustered {
		ops = append(ops, meta.Op{Key: singleKey})
	}

	return slices.DeleteFunc(ops, func(op meta.Op) bool {
		it, _ := state.Get(op.Key)
		return bytes.Equal(it.Value, op.Value)
	})
}

func safeguards(listeners []listenerSecurity, authorizes bool) (has safeguard.Set) {
	logins := 0
	for _, l := range listeners {
		if l.requiresLogin() {
			logins++
		}
	}

	if logins > 0 {
		has = append(has, safeguard.SomeLogin)
	}
	if logins == len(listeners) {
		has = append(has, safeguard.OnlyLogins)
	}
	if authorizes {
		has = append(has, safeguard.Authorizer)
	}
	return has
}
