// Command singlefaults tests that a cluster with default settings rides out any one fault of a machine, a disk or a
// link without a command. It applies each fault of the table in README.md to each node or link of real
// daemons, prints the longest pause of a write in each round, and exits with status 1 if a round failed.
//
// There are three nodes. Node A is the one that leads etcd. A fault that lasts is held for at least 15 s, and meanwhile
// every client must be served and every record read. Then the fault ends, and the cluster must become healthy; only a
// node that stayed down after a power cut may report the write that it interrupted. A round gives no command and fails
// if any node exits, or in one of the ways that command clusterdamage lists. It prints the longest wait of a write,
// which includes up to 5 s that the client spends on a silent connection. With a full or frozen disk the
// clients would wait a minute, and a round also fails if one of them is held up for 25 s.
//
// For the links, each node runs in a network namespace of its own. For a full or frozen disk, each has an ext4 file
// system on a loop device. strace delays the flushes. A power cut is a kill that also removes the receipts, so it loses
// no unflushed write; the simulator and `make power` cover those.
package main
