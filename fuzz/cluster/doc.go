// Package cluster tests three daemons as processes: producers and a consumer group work on while nodes are killed,
// paused, restarted and emptied. `make cluster-test` runs it, and `make cluster-cases` the longer cases.
// `make cluster-upgrade` runs them beside the latest release.
package cluster
