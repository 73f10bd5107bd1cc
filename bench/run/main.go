// Command run runs a benchmark suite from the top of the repository: go run ./bench/run SUITE [flags].
package main

import (
	"fmt"
	"maps"
	"os"
	"slices"

	"sekali/bench/internal/cluster"
	"sekali/bench/internal/commits"
	"sekali/bench/internal/compare"
	"sekali/bench/internal/floors"
	"sekali/bench/internal/ids"
	"sekali/bench/internal/load"
	"sekali/bench/internal/mirror"
	"sekali/bench/internal/oauth"
	"sekali/bench/internal/partitions"
	"sekali/bench/internal/pipeline"
	"sekali/bench/internal/probe"
	"sekali/bench/internal/queue"
	"sekali/bench/internal/racks"
	"sekali/bench/internal/search"
	"sekali/bench/internal/size"
	"sekali/bench/internal/suite"
	"sekali/bench/internal/tier"
	"sekali/bench/internal/worker"
)

var suites = map[string]suite.Run{
	"bucket":     tier.RunCounts,
	"cluster":    cluster.Run,
	"commits":    commits.Run,
	"compare":    compare.Run,
	"floors":     floors.Run,
	"ids":        ids.Run,
	"load":       load.Run,
	"mirror":     mirror.Run,
	"oauth":      oauth.Run,
	"partitions": partitions.Run,
	"pipeline":   pipeline.Run,
	"probe":      probe.Run,
	"queue":      queue.Run,
	"racks":      racks.Run,
	"search":     search.Run,
	"size":       size.Run,
	"tier":       tier.Run,
	"worker":     worker.Run,
}

func main() {
	if len(os.Args) < 2 || suites[os.Args[1]] == nil {
		fmt.Fprintln(os.Stderr, "usage: run SUITE [-h], where SUITE is one of", slices.Sorted(maps.Keys(suites)))
		os.Exit(2)
	}
	suite.Main(suites[os.Args[1]], os.Args[2:])
}
