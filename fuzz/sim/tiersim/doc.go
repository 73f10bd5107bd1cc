// Package tiersim runs tiered storage on replicated logs in memory, with a bucket and a metadata store that fail. After
// each step the partition must read like a twin that is not tiered. A seed decides everything.
//
// Logs, uploads, reads, claims, sweeps, backups and restores are the real code. Elections and the copying between
// replicas are modelled; fuzz/cluster/tiering tests them with real nodes.
package tiersim
