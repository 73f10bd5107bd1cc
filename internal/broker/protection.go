package broker

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"sekali/auth"
	"sekali/internal/base/retention"
	"sekali/internal/broker/settings"
	"sekali/meta"
)

// protectionKey holds the safeguards that a node of this data has had, as a JSON list.
const protectionKey = "protection"

// The safeguards, as the record and the refusal name them.
const (
	someLogin  = "a listener with logins"
	onlyLogins = "logins on every listener"
	authorizer = "ACLs"
)

// protection keeps a restored node from coming up open. Users and ACLs are in the backup, but the settings that enforce
// them were lost with the disks, so the metadata records what was enforced.
type protection struct {
	pending []meta.Op // what is still to be written
}

// check fails the first start of a restored directory if its listeners are less protected than they were.
func (p *protection) check(ctx context.Context, s *Server) error {
	if len(s.securities) == 0 { // only the program that has opened the directory reaches it
		return nil
	}
	state, _, err := s.meta.Snapshot(ctx)
	if err != nil {
		return fmt.Errorf("broker: recorded protection: %w", err)
	}

	var had []string
	it, _ := state.Get(protectionKey)
	_, restored := state.Get(retention.RestoredKey)
	if json.Unmarshal(it.Value, &had) != nil && restored {
		had = signsOfProtection(s.auth)
	}

	has := safeguards(s.securities, s.cfg.Security.Authorizer != "")
	lacks := slices.DeleteFunc(slices.Clone(had), func(g string) bool { return slices.Contains(has, g) })
	p.pending = nil
	switch {
	case s.cfg.RestoredOpen():
		lacks = nil
	case restored && len(lacks) > 0:
		return fmt.Errorf("broker: %s was restored from a node that had %s, and these settings lack that: others could "+
			"read and change its records. Start it with that node's security settings, or, to serve it as it is, add: "+
			"--set %s=true", s.cfg.Store.Dir, strings.Join(lacks, " and "), settings.RestoredOpenSetting)
	}

	// A safeguard stays on record while it is off, since that may be a mistake which the next backup must not pass on.
	if all := slices.Sorted(slices.Values(append(has, lacks...))); !slices.Equal(all, had) || restored {
		value, err := json.Marshal(append([]string{}, all...))
		if err != nil {
			return err
		}
		p.pending = []meta.Op{{Key: protectionKey, Value: value}, {Key: retention.RestoredKey}}
	}
	return nil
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
		has = append(has, someLogin)
	}
	if logins == len(listeners) {
		has = append(has, onlyLogins)
	}
	if authorizes {
		has = append(has, authorizer)
	}
	return has
}

// signsOfProtection stands in for the record in a backup that has none, such as one of 0.3.0.
func signsOfProtection(stored *auth.Store) (had []string) {
	if len(stored.Users()) > 0 {
		had = append(had, someLogin)
	}
	if len(stored.Find(auth.Filter{Type: auth.AnyResource, Pattern: auth.AnyPattern, Operation: auth.AnyOperation,
		Permission: auth.AnyPermission})) > 0 {
		had = append(had, authorizer)
	}
	return had
}
