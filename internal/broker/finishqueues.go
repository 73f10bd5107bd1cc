package broker

import (
	"context"
	"time"

	"sekali/internal/clock"
)

// finishQueuesWait is what finishQueues may add to a stop.
const finishQueuesWait = time.Second

// finishQueues ends a brief run with the work of queues that needs a node which still serves.
func finishQueues(ctx context.Context, s *Server) {
	s.mu.Lock()
	serving := s.originals != nil // Serve has started the goroutines that do the work
	s.mu.Unlock()
	if !serving {
		return
	}

	ctx, cancel := clock.WithTimeout(ctx, s.clk, finishQueuesWait)
	defer cancel()

	s.letters.Finish(ctx)
	s.originals.Finish(ctx)
}
