package broker

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/broker/settings"
	"sekali/internal/kraft"
	"sekali/internal/storage/store"
)

const notImported = "not imported from Kafka"

// importEntriesMax bounds the credentials, and the ACLs, of one metadata transaction.
const importEntriesMax = 10_000

// importKafka is store.Config.Import: it stores the ACLs, SCRAM users and quotas of a Kafka directory, and removes from
// k the run-time settings that this node cannot apply. After a crash it is called again with the same metadata.
func (s *Server) importKafka(k *kraft.Metadata) error {
	ctx := context.Background()
	if err := s.importACLs(ctx, k); err != nil {
		return fmt.Errorf("broker: import Kafka's ACLs: %w", err)
	}
	if err := s.importUsers(ctx, k); err != nil {
		return fmt.Errorf("broker: import Kafka's SCRAM users: %w", err)
	}
	if err := s.importQuotas(ctx, k); err != nil {
		return fmt.Errorf("broker: import Kafka's quotas: %w", err)
	}

	for _, node := range slices.Sorted(maps.Keys(k.Brokers)) {
		set := k.Brokers[node]
		for _, name := range slices.Sorted(maps.Keys(set)) {
			if store.IsServerSetting(name) {
				continue // the store decides about the defaults of topics
			}
			if _, err := s.settings.With(name, set[name]); err != nil || mayBeSecret(name) {
				delete(set, name)
				s.log.Warn(notImported, "what", "a run-time setting of the broker", "setting", settings.ShownName(name),
					"help", "if it is needed here, put it into the file given as --config")
			}
		}
	}
	return s.protection.checkImport(ctx, s)
}

// mayBeSecret reports whether the value of a broker setting must be neither stored nor logged.
func mayBeSecret(name string) bool {
	return strings.Contains(name, "ssl.") || strings.Contains(name, "sasl.") || strings.Contains(name, "password") ||
		strings.Contains(name, "secret")
}

func (s *Server) importACLs(ctx context.Context, k *kraft.Metadata) error {
	var all []auth.Binding
	for _, a := range k.ACLs {
		b := auth.Binding{Type: auth.ResourceType(a.ResourceType), Name: a.Resource,
			Pattern: auth.PatternType(a.PatternType), Principal: a.Principal, Host: a.Host,
			Operation: auth.Operation(a.Operation), Permission: auth.Permission(a.Permission)}
		if err := b.Check(); err != nil {
			s.log.Error(notImported, "what", "an ACL", "permission", b.Permission.String(), "principal", api.Clip(b.Principal),
				"host", api.Clip(b.Host), "operation", b.Operation.String(), "resource", b.Type.String(), "name", api.Clip(b.Name),
				"err", err, "help", "replace it with sekali acl add before clients connect")
			continue
		}
		all = append(all, b)
	}

	for chunk := range slices.Chunk(all, importEntriesMax) {
		if err := s.auth.Add(ctx, chunk); err != nil {
			return err
		}
	}
	if len(all) > 0 {
		s.log.Info("ACLs imported from Kafka", "acls", len(all))
	}
	return nil
}

func (s *Server) importUsers(ctx context.Context, k *kraft.Metadata) error {
	var all []auth.Change
	for user, c := range k.Users {
		m := auth.Mechanism(user.Mechanism)
		if auth.CheckUser(user.Name) != nil || !usableCredential(m, c) {
			s.log.Error(notImported, "what", "a SCRAM credential", "user", api.Clip(user.Name), "mechanism", m.String(),
				"help", "the user cannot authenticate with it; set a password with sekali user set")
			continue
		}
		all = append(all, auth.Change{User: user.Name, Mechanism: m, Credential: &auth.Credential{
			Salt: c.Salt, StoredKey: c.StoredKey, ServerKey: c.ServerKey, Iterations: int(c.Iterations)}})
	}

	for chunk := range slices.Chunk(all, importEntriesMax) {
		if err := s.auth.Apply(ctx, chunk); err != nil {
			return err
		}
	}
	if len(all) == 0 {
		return nil
	}

	s.log.Info("SCRAM users imported from Kafka", "credentials", len(all))
	return nil
}

// usableCredential reports whether a credential has the shape of its mechanism. A stored one that has not would keep
// the node from starting.
func usableCredential(m auth.Mechanism, c kraft.Credential) bool {
	size := len(auth.FromSalted(m, nil, nil, 1).StoredKey)
	return m.Known() && len(c.Salt) > 0 && len(c.StoredKey) == size && len(c.ServerKey) == size && c.Iterations > 0
}
