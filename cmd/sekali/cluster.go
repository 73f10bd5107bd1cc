package main

import (
	"fmt"

	"sekali/internal/cluster/peer"
)

// clusterCmd groups the commands for a cluster's operator.
type clusterCmd struct {
	Status clusterStatusCmd `cmd:"" help:"Show nodes, etcd and partitions; exit 0 healthy, 1 not, 2 no status."`
	Spread clusterSpreadCmd `cmd:"" help:"Even out replicas and leaders over all nodes and racks."`
	Elect  clusterElectCmd  `cmd:"" help:"Give partitions to their preferred leaders now."`
	Secret clusterSecretCmd `cmd:"" help:"Print a new random secret for the nodes of a cluster."`
}

type clusterSecretCmd struct{}

// Run prints the secret and nothing else.
func (clusterSecretCmd) Run(io streams) error {
	_, err := fmt.Fprintln(io.out, peer.NewSecret())
	return err
}
