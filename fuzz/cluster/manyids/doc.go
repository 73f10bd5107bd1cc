// Command manyids writes tens of millions of message ids to three daemons with default settings, through kills, power
// cuts and the replacement of a node, and then wants every id stored exactly once. Run it with make cluster-ids.
//
// Each node has an ext4 on a loop device, so a power cut loses what was not flushed. That needs Linux and root. The
// faults are spread evenly over the ids, and each strikes at full speed. A node that returns is made the leader, since
// only a leader's ids are put to the test.
//
// The writers are not idempotent, and repeat a batch until it is acknowledged. They also keep sending recent and old
// ids again, to random partitions. After each fault, the ids from around it are sent again, and at the end each node
// in turn leads and gets a sample of every batch. Only even ids are sent again after their acknowledgement: that would
// replace a lost record, so the odd ones of the same batch are left to show the loss.
//
// The campaign fails if an id is missing or doubled, a write is rejected for good, a node exits by itself, a step
// exceeds -patience, or sekali check finds fault with a directory. It then keeps the logs and the images.
package main
