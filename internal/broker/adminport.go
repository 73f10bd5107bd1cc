package broker

import (
	"context"
	"fmt"
	"net"

	"sekali/internal/metrics/series"
	"sekali/internal/web/admin"
)

// startAdmin opens the admin port of the configuration, if it names one, or takes over the one that a cluster node has
// opened for its wait. It is called before recovery, so that an operator can watch it; s.metrics must be set.
func (s *Server) startAdmin() error {
	if s.cfg.Admin == "" {
		return nil
	}

	if s.clustered {
		s.admin, _ = s.cfg.Cluster.AdminPort.(*admin.Server)
	}
	if s.admin == nil {
		a, err := admin.Open(s.cfg.Admin, nil)
		if err != nil {
			return fmt.Errorf("broker: %w", err)
		}
		s.admin = a
	}

	s.admin.Route(s.metrics.Registry().Route)
	if _, none := s.metrics.Registry().(series.Discard); none {
		s.log.Warn("the admin port serves no metrics and no profiles", "help", series.NotLinked)
	}
	return nil
}

// adminReady and adminStopping tell /readyz that clients are served, and that they are served no more.
func (s *Server) adminReady() {
	if s.admin != nil {
		s.admin.Ready()
	}
}

func (s *Server) adminStopping() {
	if s.admin != nil {
		s.admin.Stopping()
	}
}

// stopAdmin closes the admin port, if there is one; answers under way may finish until ctx ends.
func (s *Server) stopAdmin(ctx context.Context) error {
	if s.admin == nil {
		return nil
	}
	return s.admin.Close(ctx)
}

// adminAddr is where the admin port listens, nil without one.
func (s *Server) adminAddr() net.Addr {
	if s.admin == nil {
		return nil
	}
	return s.admin.Addr()
}
