package fronttag

// The tags that carry JSON about a cluster. Their contents are types of the packages that use them.
const (
	StatusTag  = 0x534b // DescribeQuorum: a node's report
	PlanTag    = 0x534c // ListPartitionReassignments: a plan of moves
	ConsoleTag = 0x534f // DescribeQuorum: a query of the console
	ChangeTag  = 0x544b // DescribeQuorum: a change of the nodes
)
