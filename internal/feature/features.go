package feature

import (
	"slices"

	"sekali/internal/protect"
)

// The names of the features, as a directory lists them. All says what each means.
const (
	Cluster       = "cluster"
	ClusterLevel3 = "cluster-level-3"
	ClusterLevel5 = "cluster-level-5"
	ClusterLevel6 = "cluster-level-6"
	ClusterLevel7 = "cluster-level-7"
	ClusterLevel8 = "cluster-level-8"
	MessageIDs    = "message-ids"
	IDRuns        = "id-runs"
	Prepared      = "prepared-transactions"
	OwnSettings   = "group-settings"
	MixedGroups   = "mixed-groups"
	ShareGroups   = "share-groups"
	QueueDelays   = "queue-delays"
	QueueRules    = "queue-rules"
	QueueTrials   = "queue-trials"
	GroupHolds    = "group-holds"
	Tiering       = "tiering"
	TierPages     = "tier-pages"
	Quotas        = "quotas"
	Mirror        = "mirror"
	Protected     = "protected-topics"
	Floors        = "protection-floors"
	WAL           = "wal"
	Recycled      = "recycled-segments"
)

// Kind says how a backup or a detached node comes by a feature.
type Kind int

const (
	// Listed is a feature that each node lists when it has such data. A copy takes it from those lists.
	Listed Kind = iota + 1
	// OfSettings is a feature that a setting turns on. A cluster's nodes need not list it, so a copy finds it in the
	// metadata.
	OfSettings
	// UntilStop is listed only until a clean shutdown. A backup is read from whole segments, and does without it.
	UntilStop
	// OfNode marks the directory of a cluster's node, from a level on. A copy is a single node's, and drops it.
	OfNode
	// Unlisted needs its level in a cluster, but no directory lists it: an earlier release may open the data.
	Unlisted
)

// Feature is something in a data directory that an earlier release would misread or ignore.
type Feature struct {
	Name  string
	Kind  Kind
	Level int    // from which a cluster may use it; 0: any
	Adds  string // its entry in the manual's table of levels, in Markdown
	When  string // from when a directory lists it, for docs/format/sekali-format.md

	// Topic finds a feature of the kind OfSettings in a topic's stored settings. Those of groups name their features in
	// GroupSettings.
	Topic   func(set map[string]string) bool
	Setting string // the topic setting that turns it on, if a client sets that
}

// All are the features that this program knows. It must not be changed.
var All = []Feature{
	{Name: Cluster, Kind: OfNode, When: "the directory is a [cluster node's](cluster.md)"},
	levelMark(ClusterLevel3, 3),
	levelMark(ClusterLevel5, 5),
	levelMark(ClusterLevel6, 6),
	levelMark(ClusterLevel7, 7),
	levelMark(ClusterLevel8, 8),

	{Name: MessageIDs, Kind: Listed, Level: 2, Adds: "message ids",
		When: "a topic has had `sekali.dedup.window.ms`"},

	{Name: IDRuns, Kind: OfSettings, Level: 7,
		Adds: "any number of [message ids](message-ids.md), and a deduplication window of over 30 days",
		When: "a partition has kept [message ids in runs](message-ids.md), or a topic has had a deduplication " +
			"window of over 30 days",
		Topic: hasLongWindow, Setting: idWindow + " above 30 days"},

	{Name: Prepared, Kind: Listed, Level: 2, Adds: "prepared transactions",
		When: "the first `sekali txn recover`; on a cluster node, the first start with " +
			"`transaction.two.phase.commit.enable`"},

	{Name: OwnSettings, Kind: Listed, When: "a group has had settings of its own"},
	{Name: MixedGroups, Kind: Listed, When: "a consumer group has had a classic member"},

	{Name: ShareGroups, Kind: Listed, Level: 4, Adds: "[queues](queues.md)",
		When: "a share group has existed"},

	{Name: QueueDelays, Kind: Listed, Level: 5,
		Adds: "in [queues](queues.md), delayed delivery, the reason for a failure, and redrives",
		When: "a queue has stored a delay, a reason or the end of a lock, or has stopped delivering a record"},

	{Name: QueueRules, Kind: OfSettings, Level: 6,
		Adds: "in [queues](queues.md), order by key, the retention hold, the redrive of a dead letter's copy, " +
			"a pause, and the queue's own topic",
		When: "a queue has had a [setting that needs feature level 6](../queue-reference.md#settings), or a redrive " +
			"has appended a dead letter's copy"},

	// 0.6.0 takes a trial for a plain claim. After a downgrade that costs one delivery, and only if the trial was open.
	{Name: QueueTrials, Kind: Unlisted, Level: 8,
		Adds: "[batched commits](queue-reference.md#batched-commits) of `DB.Work`, which need fewer fsyncs"},

	{Name: GroupHolds, Kind: OfSettings, Level: 7,
		Adds: "a consumer group's [retention hold](groups.md#making-retention-wait)",
		When: "a group has had `sekali.consumer.hold.enable`"},

	{Name: Tiering, Kind: Listed, Level: 4, Adds: "[tiering](tiering.md)",
		When: "a topic has been [tiered](tier.md)"},

	{Name: TierPages, Kind: Listed, Level: 5,
		Adds: "a bucket's [list of segments](format/tier.md#manifest) can be split into pages",
		When: "a [manifest](tier.md#manifest) has had pages; on a cluster node, the bucket is in use at level 5"},

	{Name: Quotas, Kind: Listed, When: "a [client quota](../quotas.md) has been set"},

	{Name: Mirror, Kind: Listed, Level: 4, Adds: "being the target of a mirror",
		When: "a topic has had `sekali.mirror`"},

	{Name: Protected, Kind: OfSettings, Level: 6, Adds: "[protected topics](deletions.md#protect-a-topic)",
		When: "a topic has had `sekali.protected=true`", Topic: protect.Asked, Setting: protect.Setting},

	{Name: Floors, Kind: OfSettings, Level: 7,
		Adds: "a protected topic's [minimum retention](deletions.md#protect-a-topic) is stored apart from its own settings",
		When: "a protected topic has had a [minimum retention](../deletions.md#protect-a-topic)", Topic: protect.HasFloors},

	{Name: WAL, Kind: UntilStop, When: "each start with a [write-ahead log](wal.md), until the next clean shutdown"},

	{Name: Recycled, Kind: UntilStop,
		When: "the first [recycled file](recycled.md) after a start, until the next clean shutdown"},
}

// Named returns the row of a feature, or one without a Kind if this program does not know it.
func Named(name string) Feature {
	i := slices.IndexFunc(All, func(f Feature) bool { return f.Name == name })
	if i < 0 {
		return Feature{}
	}
	return All[i]
}

// Known reports whether this program knows a feature.
func Known(name string) bool { return Named(name).Name != "" }

// Names lists the features of some kinds, in the order of All.
func Names(kinds ...Kind) (names []string) {
	for _, f := range All {
		if slices.Contains(kinds, f.Kind) {
			names = append(names, f.Name)
		}
	}
	return names
}

// OfTopic lists the features that a topic's stored settings turn on.
func OfTopic(set map[string]string) (names []string) {
	for _, f := range All {
		if f.Topic != nil && f.Topic(set) {
			names = append(names, f.Name)
		}
	}
	return names
}
