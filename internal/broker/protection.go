package broker

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"sekali/internal/access/safeguard"
	"sekali/internal/base/retention"
	"sekali/internal/broker/settings"
	"sekali/meta"
)

// protection keeps a restored node from coming up open. Users and ACLs are in the backup, but the settings that enforce
// them were lost with the disks, so the metadata records what was enforced. It also keeps the node from serving
// beside the cluster that the backup was taken from.
type protection struct {
	pending []meta.Op // what is still to be written
	origin  originGuard
}

// check fails the first start of a restored directory if its listeners are less protected than they were.
func (p *protection) check(ctx context.Context, s *Server) error {
	if len(s.securities) == 0 { // only the program that has opened the directory reaches it
		return nil
	}
	state, rev, err := s.meta.Snapshot(ctx)
	if err != nil {
		return fmt.Errorf("broker: recorded protection: %w", err)
	}

	had, err := safeguard.Had(state, rev)
	if err != nil {
		return fmt.Errorf("broker: recorded protection: %w", err)
	}
	_, restored := state.Get(retention.RestoredKey)

	has := safeguards(s.securities, s.cfg.Security.Authorizer != "")
	lacks := slices.DeleteFunc(slices.Clone(had), func(g string) bool { return slices.Contains(has, g) })
	p.pending = nil
	switch {
	case s.cfg.RestoredOpen():
		if restored && len(lacks) > 0 {
			s.log.Warn("the restored directory is served with less protection than its node had, and no later start "+
				"checks that; after a trial, remove it and restore again", "lacks", strings.Join(lacks, " and "))
		}
		lacks = nil
	case restored && len(lacks) > 0:
		return fmt.Errorf("broker: %s was restored from a node that had %s, and these settings lack that: others could "+
			"read and change its records. Start it with that node's security settings, or, to serve it as it is, now and "+
			"at every later start, add: --set %s=true",
			s.cfg.Store.Dir, strings.Join(lacks, " and "), settings.RestoredOpenSetting)
	}

	// A safeguard stays on record while it is off, since that may be a mistake which the next backup must not pass on.
	if all := slices.Sorted(slices.Values(append(has, lacks...))); !slices.Equal(all, had) || restored {
		value, err := json.Marshal(append([]string{}, all...))
		if err != nil {
			return err
		}
		p.pending = []meta.Op{{Key: safeguard.Key, Value: value}, {Key: retention.RestoredKey}}
	}

	replaced, err := p.origin.check(ctx, s, state)
	p.pending = append(p.pending, replaced...)
	return err
}

// record writes what check has found, once.
func (p *protection) record(ctx context.Context, m meta.MetadataStore) error {
	if p.pending == nil {
		return nil
	}
	if _, err := m.Txn(ctx, nil, p.pending); err != nil {
		return err
	}
	p.pending = nil
	return nil
}

func safeguards(listeners []listenerSecurity, authorizes bool) (has []string) {
	logins := 0
	for _, l := range listeners {
		if len(l.mechanisms) > 0 || (l.tls != nil && l.tls.files.clients == tls.RequireAndVerifyClientCert) {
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
