package broker

import (
	"sekali/internal/front"
	"sekali/internal/share/deadletter"
	"sekali/internal/share/originals"
	"sekali/internal/share/queues"
	"sekali/internal/share/watch"
)

// newDeadLetters returns the sender for the queues that this node coordinates. It needs the node's own client.
func newDeadLetters(s *Server) *deadletter.Sender {
	service := s.engine.Groups().Queues()
	sender := deadletter.New(deadletter.Config{
		Dead: service.Dead, Node: s.front.As(front.Owner), Clock: s.clk, Warn: s.complaints.Warn,
		Sent: s.metrics.DeadLettersSent, Failed: s.metrics.DeadLettersFailed,
		Policy: func() deadletter.Policy {
			c := s.settings.Current()
			return deadletter.Policy{Prefix: c.DeadLetterPrefix(), Create: c.CreatesDeadLetterTopics()}
		},
	})

	service.Hook(func(h *queues.Hooks) { h.Dead = sender.Wake })
	s.core.Watchers.Add(sender.Findings)
	return sender
}

// checkOriginals returns what lets retention have the originals of letters, for the queues that this node coordinates.
func checkOriginals(s *Server) (run func()) {
	service := s.engine.Groups().Queues()
	checker := originals.New(originals.Config{
		Release: service.ReleaseOriginals, Node: s.front.As(front.Owner), Clock: s.clk, Warn: s.complaints.Warn,
	})

	s.originals = checker
	service.Hook(func(h *queues.Hooks) { h.Expiring = checker.Ask })
	return func() { checker.Run(s.stopped) }
}

// watchQueues dates the queues that this node coordinates, and returns what keeps their findings current.
func watchQueues(s *Server) (run func()) {
	service := s.engine.Groups().Queues()
	w := watch.New(watch.Config{
		All: service.All, Node: s.front.As(front.Owner), Clock: s.clk, Retention: s.core.QueueRetention,
		Settings: s.settings.OfQueue, Surveys: service.Surveys,
	})

	service.Hook(func(h *queues.Hooks) { h.Date = w.Date })
	s.core.Watchers.Add(w.Findings)
	return func() { w.Run(s.stopped) }
}
