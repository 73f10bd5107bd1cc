package broker

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"time"

	"sekali/internal/kraft"
	"sekali/internal/quota"
	"sekali/store"
)

// quotaConfig are the settings of quotas.
type quotaConfig struct {
	windows, windowSeconds                 int
	mutationWindows, mutationWindowSeconds int
	connectionsSuspended                   bool
}

func quotaSettings() []Setting {
	return []Setting{
		integer("quota.window.size.seconds", "A client may use this many seconds of a quota at once.",
			1, math.MaxInt32, func(c *Config) *int { return &c.quotas.windowSeconds }),
		integer("quota.window.num",
			"For how many such windows a Produce waits for other connections of its quota, and usage is averaged.",
			1, math.MaxInt32, func(c *Config) *int { return &c.quotas.windows }),
		integer("controller.quota.window.size.seconds", "The length of a window of controller_mutation_rate.",
			1, math.MaxInt32, func(c *Config) *int { return &c.quotas.mutationWindowSeconds }),
		integer("controller.quota.window.num", "A client may use this many windows of controller_mutation_rate at once.",
			1, math.MaxInt32, func(c *Config) *int { return &c.quotas.mutationWindows }),
		unless("sekali.connection.quotas.enable",
			"Enforce connection_creation_rate. Turn it off to get back in when such a quota locks you out.",
			func(c *Config) *bool { return &c.quotas.connectionsSuspended }),
	}
}

func (c *quotaConfig) fillZeros() {
	setDefault(&c.windows, 11)
	setDefault(&c.windowSeconds, 1)
	setDefault(&c.mutationWindows, 11)
	setDefault(&c.mutationWindowSeconds, 1)
}

func (s *Server) openLimiter() {
	c := &s.cfg.quotas
	s.limiter = quota.NewLimiter(quota.Config{Clock: s.clk,
		Window:    quota.Window{Size: time.Duration(c.windowSeconds) * time.Second, Num: c.windows},
		Mutations: quota.Window{Size: time.Duration(c.mutationWindowSeconds) * time.Second, Num: c.mutationWindows}})
	s.metrics.WatchQuotas(s.limiter)
	if c.connectionsSuspended {
		s.log.Warn("connection_creation_rate is not enforced", "setting", "sekali.connection.quotas.enable=false")
	}
}

// openQuotas puts the stored quotas into force, and later changes too.
func (s *Server) openQuotas(ctx context.Context) (err error) {
	if s.quotas, err = quota.Open(ctx, s.meta, s.limiter.Set); err != nil {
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
	if err := s.store.UseFeature(store.FeatureQuotas); err != nil {
		s.complaints.warn("quotas are not listed among the directory's features", "err", err)
		return
	}
	s.quotasMarked.Store(true)
}

// hostResolver looks up the host names of one request or import, within one timeout for all.
func (s *Server) hostResolver(ctx context.Context) quota.Resolver {
	ends := s.clk.Mono() + lookupTimeout
	return func(host string) (ips []string, _ error) {
		if !hostName.MatchString(host) {
			return nil, errors.New("check its spelling")
		}
		ctx, cancel := context.WithTimeout(ctx, ends-s.clk.Mono())
		defer cancel()
		lookup := s.settings.hosts.lookup
		if lookup == nil {
			lookup = net.DefaultResolver.LookupNetIP
		}
		addrs, err := lookup(ctx, "ip", host)
		for _, a := range addrs {
			ips = append(ips, a.Unmap().String())
		}
		slices.Sort(ips)
		return ips, err
	}
}

// importQuotas stores the quotas of a Kafka directory.
func (s *Server) importQuotas(ctx context.Context, k *kraft.Metadata) error {
	var changes []quota.Change
	resolve, weight := s.hostResolver(ctx), 0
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
			s.log.Error(notImported, "what", "a quota", "entity", clip(q.Name), "err", err,
				"help", "replace it with sekali quota set")
			continue
		}
		changes, weight = append(changes, change), weight+entity.Weight()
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
