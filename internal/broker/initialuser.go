package broker

import (
	"context"
	"errors"

	"sekali/internal/access/audit"
)

// CreateInitialUser creates a user if none exists; only then is password called. Call it between Open and Serve. On a
// cluster it waits for a quorum until ctx ends, and one of the nodes that call it creates its user.
func (s *Server) CreateInitialUser(ctx context.Context, name string, password func() (string, error)) error {
	for {
		created, err := s.auth.CreateInitialUser(ctx, name, password)
		switch {
		case created:
			s.audit.Record(audit.Event{Kind: audit.Change, Actor: processActor, Action: "CreateInitialUser",
				Resource: "USER", Name: name, Outcome: audit.Success})
			s.log.Info("initial user created", "user", name)
			return nil
		case err == nil:
			s.log.Info("initial user skipped: a user exists", "user", name)
			return nil
			// Only an attempt that has timed out by itself, as without a quorum, is repeated.
		case !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil:
			return err
		}

		s.log.Warn("waiting for the cluster to create the initial user", "err", err)
		if s.admin != nil {
			s.admin.Waiting("a majority of the nodes must be up to create the initial user")
		}
	}
}
