// Package tier moves the old records of partitions into a bucket, and deletes them there. The rules B1 to B16 are in
// docs/INVARIANTS.md, and the objects in docs/format/tier.md. Package blob/s3 makes the requests to S3.
//
// A partition's key in the metadata names a manifest, which lists its objects. Objects are written under new names and
// count only from the swap of the key, and only the sweep deletes any. So every step may fail or be repeated, on any
// node. A segment goes through these steps, which the leader takes, except for the controller's sweep:
//
//	Maintain  gives the partition a key that fits its settings, and applies the total retention
//	Upload    puts segments and their indexes, then a manifest, renews the claim, and swaps the key
//	Release   reads the objects back, and then lets the disk's segments go
//	Audit     looks for the objects, as Scrub reads them, and uploads a bad one again
//	Sweep     notes what neither a key nor a backup names, and deletes it after the delay
//
// view.due (upload.go) chooses the segments to upload, by the topic's remote.copy.lag settings, and package tiering
// decides when the node uploads them. The census (census.go) decides which objects are dead, and Sweep when they go.
// plog's Log.retain decides when an uploaded segment leaves the disk, by the topic's local.retention
// settings. Release only verifies the bucket's copy before that.
//
// The claim, which is in both the bucket and the metadata, keeps two clusters or two copies of one from both writing.
// Check verifies it, and TakeOver moves it. A Mender replaces lost manifests.
//
// The package has no goroutines or timers, and any calls may run side by side. The conditions of the swaps order them.
// The only lock between calls is Tier.turn, under which a start renews its claim.
//
// The packages below this one are:
//
//	tiering     makes these calls in a node, from its goroutines and timers
//	tierformat  encodes names, keys, manifests and indexes
//	tierread    reads objects through a cache
//	whole       joins a tier and its local log into one partition
//	tierbackup  takes and restores backups in a bucket
//	rebuild     works out a lost manifest
//	stored      reads the tiers of a directory that no node serves
//	tierstatus  describes tiering to the operator
//
// The simulator makes the same calls with a failing bucket. `make tier-model` runs it at length, and this is quick:
//
//	go test ./internal/tier/... ./fuzz/sim/tiersim
//
// The simulator leaves out package tiering, which is tested in whole nodes:
//
//	go test ./internal/broker -run Tier
//
// # Why the bucket decides no race
//
// Some stores ignore conditional writes. So uploads are ordered by the swap of the key, and owners by bucket claims
// under unique names. A copy of a directory has another inode and birth time than the claim records. A snapshot of a
// volume has the same, so a start on another mount asks in the bucket and waits for a living owner. If the original is
// stopped and has not renewed the claim since, the snapshot wins. The original protests when it returns, and the sweep
// then keeps all segments until a claim by command. Every protest has that effect, because a clone of a machine's
// memory wins without having seen any move.
package tier
