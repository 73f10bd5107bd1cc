// Package peer is how the nodes of a cluster talk: the messages, their frames, and links over TCP with mutual TLS.
// It decides nothing about partitions or liveness; it reports what arrived and which link broke.
package peer

// Net connects one node with the others. Two nodes share one link for Replication in both directions; heartbeats
// travel apart from it, so that they never wait behind batches. Links are dialed and redialed by the Net.
type Net interface {
	// Send never blocks and may be called from any goroutine, a Handler included. Messages arrive in order and at
	// most once. One is lost only if the link is down or breaks, so both ends see an Up after every loss; heartbeats
	// are lost without notice. Only the payloads of m are used after Send returns, until its Release is called. A
	// message past the limits of a frame, or a backlog past QueueMax, breaks the link.
	Send(to int32, m Message)
	// Listen starts the links. It is called once.
	Listen(h Handler)
	// Stats describes the link to each peer.
	Stats() []LinkStats
}

// Handler receives what a Net reports; all three functions must be set. For one peer, Up, Replication messages and
// Broke come one at a time and in order, while heartbeats may come beside them. None may block for long.
type Handler struct {
	// Message passes ownership of m. The receiver of a *Replication calls its Done.
	Message func(from int32, m Message)
	// Up says that the link is established, for the first time or again. Both ends are told.
	Up func(peer int32)
	// Broke with gone false ends what Up began. With gone true it says, once for each process and after the link's
	// own Broke, that the process last heard has ended: its port rejects connections, or another incarnation
	// responds. That comes before any message of the next incarnation.
	Broke func(peer int32, gone bool)
}

// QueueMax is how many bytes may wait for one peer beside the largest message. Senders' windows must stay below it.
const QueueMax = 256 << 20
