// Package broker is the Kafka front end: it opens a node and serves the protocol. The requests of one connection are
// executed in order, and their responses keep that order (I13). Limits of bytes, connections and time apply before a
// request is trusted.
//
// This package has the assembly, the connections, Produce, Fetch, ApiVersions, SASL and telemetry. The rest is below
// it:
//
//	adminapi      requests about metadata, log offsets, topics, settings, ACLs, users and quotas
//	coordapi      requests of groups and transactions
//	shareapi      requests of share groups
//	mirrorapi     admits a mirror's requests on its target, and holds decisions back on its source
//	guard         authorization, with one rule for each request
//	changes       the events that administrative requests leave in the audit log
//	report        the reports for `sekali cluster status`, the console and the readiness check
//	api           Request, Caller, Topology, and the one mapping of errors to the protocol's codes
//	topology      api.Topology for a single node, and for a node of a cluster
//	settings      Config, the table of settings, and changes at run time
//	kafkaconf     the names, types and defaults of Apache Kafka's settings
//	fetchsession  the cache of incremental fetch sessions
//	firstbatch    keeps a producer's pipelined batches from overtaking its first one
//	rejection     makes the rejection of a batch as final as an acknowledgement (R20)
//
// The daemon, the Go API, sekalitest and sekali/broker call Open, Serve and Shutdown. Shutdown hands a cluster node's
// leaderships over, stops HTTP and the listeners, lets the connections finish, and then closes the node.
//
// # Requests
//
// Every request except Produce and Fetch has one row in routes.go, and passes through the steps that its row names:
//
//  1. If the response may be large, the connection reserves memory for it before it reads the request.
//  2. A cluster node waits briefly for what the request needs, such as current metadata or a leadership that it has
//     just won.
//  3. The guard rejects the request, or removes the parts that the caller may not touch.
//  4. A single node loads its coordinators if the request needs them.
//  5. The handler returns the response, or defers it with Request.Later. The guard adds errors for the parts that it
//     removed.
//
// Open chooses the topology once, and handlers ask it for leaders and coordinators. The kind of node is tested directly
// only at start and shutdown, for replica placement, in descriptions of the cluster, and on the Produce and Fetch
// paths. docs/DESIGN.md follows a Produce and a Fetch through the storage, and CONTRIBUTING.md shows how to add a
// request.
//
// A request of a fetch session reads only the session's active partitions. A partition that the client has read to its
// end becomes idle and subscribes to its log (plog.Subscription). The log hands the subscription back before it shows a
// new offset or role, or goes down. All partitions become active when the catalog, the ACLs, the caller or the
// isolation level changes, and stay so while a cluster node's metadata is outdated (fetchsession.Conditions).
//
// # Goroutines, locks and memory
//
// Each listener has a goroutine that accepts. Each connection has a reader, which decodes requests and reserves the
// slots of their responses, and a writer, which sends the completed slots. Whichever of the two has the execution turn
// runs the next request. conn.mu guards that turn and the waiting requests, and Server.mu the set of connections. Serve
// also starts HTTP, the writer of dead letters and the watcher of queues.
//
// Frames are charged to the memory budget as their bytes arrive, and one at a time may exceed it; charging the claimed
// length would let a few bytes reserve much. Nothing is read after a request with a possibly large response until that
// has left. After acks=0, the connection's next other request waits for the commit, so a client sees its own writes.
//
// Quotas act before a frame is read (conn.throttle), so a throttled client holds none of that budget. Connections in
// memory are charged but never wait, since they are pooled and carry transactions with deadlines; front keeps their
// throttle times, and the HTTP routes wait before a call.
//
// # Tests
//
// The handlers are tested here too, through connections: startNode starts one node, and startTrio three. A test of a
// cluster runs under inBubble, on a simulated clock and without sockets, unless it gives onRealClock a reason.
//
//	go test ./internal/broker/...
package broker
