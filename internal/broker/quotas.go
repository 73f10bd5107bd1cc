package broker

import (
	"context"
	"fmt"
	"time"

	"sekali/internal/access/quota"
	"sekali/internal/broker/api"
	"sekali/internal/feature"
	"sekali/internal/kraft"
)

func (s *Server) openLimiter() {
	c := s.cfg.Quotas()
	s.limiter = quota.NewLimiter(quota.Config{Clock: s.clk,
		Window:    quota.Window{Size: time.Duration(c.WindowSeconds) * time.Second, Num: c.Windows},
		Mutations: quota.Window{Size: time.Duration(c.MutationWindowSeconds) * time.Second, Num: c.MutationWindows}})
	s.metrics.WatchQuotas(s.limiter)
	if c.ConnectionsSuspended {
		s.log.Warn("connection_creation_rate is not enforced", "setting", "sekali.connection.quotas.enable=false")
	}
}

// openQuotas puts the stored quotas into force, and later changes too.
func (s *Server) openQuotas(ctx context.Context) (err error) {
	s.quotas, err = quota.Open(ctx, s.meta, s.limiter.Set)
	if err != nil {
		return fmt.Errorf("broker: %w", err)
	}
	return nil
}

// markQuotas keeps programs that would ignore quotas from opening a directory that has some: an import or another node
// may have stored them.
func (s *Server) markQuotas() {
	if !s.limiter.Active() || s.quotasMarked.Load() {
		return
	}
	if err := s.store.UseFeature(feature.Quotas); err != nil {
		s.complaints.Warn("quotas are not listed among the directory's features", "err", err)
		return
	}
	s.quotasMarked.Store(true)
}

// importQuotas stores the quotas of a Kafka directory.
func (s *Server) importQuotas(ctx context.Context, k *kraft.Metadata) error {
	var changes []quota.Change
	resolve, weight := s.settings.HostResolver(ctx), 0
	for _, q := range k.Quotas() {
		var ops []quota.Op
		for name, value := range q.Values {
			ops = append(ops, quota.Op{Key: name, Value: value})
		}
		var parts []quota.Part
		for entityType, name := range q.Entity {
			parts = append(parts, quota.Part{Type: entityType, Name: name})
		}

		var change quota.Change
		entity, err := quota.ParseEntity(parts)
		if err == nil {
			change, err = quota.NewChange(entity, ops, resolve)
		}
		if err == nil && weight+entity.Weight() > quota.EntitiesMax {
			err = quota.ErrTooMany
		}
		if err != nil {
			s.log.Error(notImported, "what", "a quota", "entity", api.Clip(q.Name), "err", err,
				"help", "replace it with sekali quota set")
			continue
		}
		changes = append(changes, change)
		weight += entity.Weight()
	}

	if len(changes) == 0 {
		return nil
	}
	if err := s.quotas.Apply(ctx, changes, false); err != nil {
		return err
	}
	s.log.Info("quotas imported from Kafka", "entities", len(changes))
	return nil
}
