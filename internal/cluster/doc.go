// Package cluster decides which nodes are live and which replica leads each partition.
//
// Every decision is a key of the metadata store and changes only by compare-and-swap. A View is the decoded content of
// the store at one revision. The changes T1 to T10 of docs/replication.md are pure functions from a View to conditions
// and operations, and the Agent of each node writes them. Safety rests on the conditions alone: a stale view, a wrong
// suspicion or two controllers at once only waste work.
//
// Package node creates the Agent, and calls Wake after it has published a View. Each of four planners then decides on
// the latest view, writes, and waits until the view shows the outcome. Each has its own goroutine, so that a fence
// never queues behind other writes:
//
//	member        registers and unfences this node, fences others, and demotes any node
//	controller    elects and moves leaders, and completes reassignments; it acts on the node that has been live longest
//	planRequests  writes what this node's replicas ask for, such as changes of the ISR
//	rebuilder     moves the replicas of a node that is gone
//
// Further goroutines send heartbeats, probe the metadata store and the disk, report the disk's usage, and move the
// leadership of the store. Agent.mu guards the failure detector and the queued requests. A View does not change, so the
// broker's handlers read it without a lock.
//
// Elections and changes of the ISR are in partition.go. There edit.candidate ranks the replicas for a failover or a
// resignation, and prefer returns a partition to its first replica. After a crash, compare.go first narrows the choice
// to the best copies. The replicas of a new partition are chosen in place.go.
//
// The packages below this one are:
//
//	replica     leader and follower, ISR proposals, and the seeding of a replica
//	heal        fetches damaged ranges from other replicas
//	receipts    how far the node has acknowledged each copy, in shared memory
//	balance     chooses nodes for replicas by rack, size and free space, without I/O
//	peer        messages, frames and TLS links between nodes
//	names       lookups of the nodes' names, with a backoff after a failure
//	txnroute    verifications and markers between nodes
//	shareroute  the calls of a partition's leader to the coordinator of a queue
//	tunnel      a node's own client connections to other nodes, inside the peer link
//	imaging     a consistent image of all nodes, for a backup
//	status      describes the cluster to its operator
//	etcdmeta    the embedded etcd member as a meta.MetadataStore; only the command links it
//	metacheck   metadata seals, and the verification of etcd's files
//	bootstrap   founding, joining, restarts, new addresses and emptied nodes; keeps etcd in line with the roster
//	convert     `cluster init` and `cluster detach` on a stopped directory
//
// Two storage packages serve them: patch finds and fills damaged ranges in the files, and kept sets overridden records
// aside.
//
// The simulator in trio tests these parts together. `make model sim cluster-test` goes further than this:
//
//	go test ./internal/cluster/... ./fuzz/internal/trio
//
// # Writes to the metadata
//
// A metadata write times out after 100 ms, and is then decided again on the latest view. The timeout doubles with each
// attempt, up to 3.2 s. Without it, a write to a dead etcd leader would wait 6 s. etcd's leases are not used: they last
// 2 s at least, and a new etcd leader renews them all.
//
// # Moves
//
// A move begins with one metadata write. It sets the replica list to the target replicas followed by those to be
// removed, and records the old list. The floor stays that of the old list. When every added replica is in the ISR and
// the target has its own floor of live, undamaged members, the controller drops the others in one compare-and-swap. A
// cancel is the reverse write. Any write that drops a replica raises the leader epoch, so its acknowledgements are void
// if it is added again (R6).
//
// A rebuild is a move that the controller begins for a node that is gone. The partition's key marks it, so that R23 is
// checked again at its end. The plan is not stored: it follows from the view and from the sizes and free space that the
// controller requests over the peer links, once a second while a node is missing. Each first write compares the live/
// keys of all nodes, so a plan is void once a node has come or gone.
//
// Where message ids count across partitions, the controller gives all partitions of such a topic the same replicas, and
// elects a node that is in every ISR. If there is no such node, it elects leaders as usual, and moves them all to one
// node once that node has caught up. Only progress depends on that.
//
// # Elections after a crash
//
// A restarted ISR member must prove that its copy is complete before it can lead (R15). HW is the high watermark.
//
// The partition's key lists the node epochs under which its members were proven. A restarted node registers under a new
// node epoch, so that one write voids all its proofs. A clean shutdown records where each log ends. If the very next
// start finds that every log still ends there, the node registers the old epoch as its lineage and keeps the proofs. A
// log that is reopened without what it had flushed voids its own proof. A leader proves a member that meets R3. The
// only member of an ISR needs no proof if the floor is 1, or after an unclean election.
//
// If no proven member is live, each member sends its last epoch and its end to all nodes, once it knows that the
// partition has no leader. The controller needs two such positions, waits up to a second for those of other live
// members, and elects the highest. Each member had every committed record, so with one bad disk the better of any two
// has them all.
//
// One cause can shorten several copies: a power cut on disks that ignore flushes, or damage that looks like a torn
// write. An unproven copy is therefore suspect if it is torn, if a recovery has cut it or skipped a part of the
// write-ahead log, if it falls short of its receipt, or if the node has lost its receipts. A receipt is the start, end
// and epoch that a copy is about to acknowledge. It is stored in shared memory, so it costs no system call and does not
// depend on the disk. Restarts do not end a suspicion, nor does the healing of a torn end. A comparison needs one copy
// that is not suspect, or all replicas. An undamaged copy that meets a surviving receipt decides it even alone, and
// even if it is torn. If one log is open and another waits closed, an unclean election only gives up the absent nodes,
// and the rest are then compared.
//
// Replicas outside the ISR count only if all members are suspect. One whose log extends the best member's is admitted
// and elected. That must not revive a tail whose absence a leader has acted on. So while a replica is outside the ISR,
// a leader confirms nothing (R12, R20) and accepts no message id until its history is stored. Plain writes do not wait.
//
// Nodes that were given up or replaced take no part in a comparison. It then needs all other ISR members, and if those
// are suspect, all other replicas too. It elects an ISR member, or nobody if another replica has more. A node that has
// been down for sekali.cluster.resume.after.ms is left out likewise, if two members remain and neither the receipts nor
// that node have shown a loss.
//
// After such an election, as after an unclean one, the partition is recovering until every replica is in the ISR again.
// For that long its key lists the election, with the history that followed it. A replica that is seeded can therefore
// tell which of its batches were overridden, even if the leader has deleted those offsets since (R24). If the key lists
// no election, as after one by release 0.3.0, the replica keeps its whole copy and calls it undecided.
//
// A leader commits the records of earlier epochs without writing one of its own. A truncated tail can therefore have a
// higher epoch than the committed records in its place, and a restored disk brings it back. So the key holds a leader's
// history: where each epoch ended in its log, from HW on, when it was elected. A member reports only the part of its
// log that agrees with it. Every ISR change and every comparison stores the history. A leader writes it separately only
// before it serves a member that has diverged or is unproven, if the stored history contradicts its own log, or if a
// replica is outside the ISR.
package cluster
