package main

// clusterCmd groups the commands for a cluster's operator.
type clusterCmd struct {
	Status  clusterStatusCmd  `cmd:"" aliases:"info,health" help:"${cluster_status}"`
	Spread  clusterSpreadCmd  `cmd:"" help:"Even out replicas and leaders over all nodes and racks."`
	Elect   clusterElectCmd   `cmd:"" help:"Give partitions to their preferred leaders now."`
	Init    clusterInitCmd    `cmd:"" help:"Make a stopped single node the first node of a cluster."`
	Move    clusterMoveCmd    `cmd:"" help:"Give a stopped node of a cluster a new address; it keeps its data."`
	Replace clusterReplaceCmd `cmd:"" help:"Abandon the data of a node that is down, so that another takes its id."`
	Remove  clusterRemoveCmd  `cmd:"" help:"Move a node's replicas away and remove it for good."`
	Detach  clusterDetachCmd  `cmd:"" help:"Make a stopped node of a cluster a single node."`
	Secret  clusterSecretCmd  `cmd:"" help:"Print a new random secret for the nodes of a cluster."`

	AcceptLoss clusterAcceptLossCmd `cmd:"" name:"accept-loss" help:"${cluster_accept_loss}"`
	GiveUp     clusterGiveUpCmd     `cmd:"" name:"give-up" help:"${cluster_give_up}"`
	ElectStale clusterElectStaleCmd `cmd:"" name:"elect-stale" help:"${cluster_elect_stale}"`
}
