package broker

import "context"

// Abort is Shutdown without waiting for others: connections are closed with their requests unanswered, and a cluster
// node hands over no leaderships. It returns when the store is closed. It is called once, in place of Shutdown.
func (s *Server) Abort() error {
	s.adminStopping()
	for _, c := range s.open() {
		c.close(errStop)
	}
	s.front.Close()
	return s.stopServing(context.Background())
}
