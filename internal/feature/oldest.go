package feature

// Oldest is the lowest feature level at which this program runs in a cluster or writes to a mirror's target, and
// OldestRelease is the first release that supports it. Data that was stored at a lower level stays readable.
const (
	Oldest        = 8
	OldestRelease = "0.7.0"
)

// UpgradeStep is the remedy for a cluster in which a node below Oldest runs.
const UpgradeStep = "first upgrade the nodes one at a time to " + OldestRelease + ", without " +
	"sekali.cluster.level.max, or stop all nodes and upgrade them together"
