package status

// The kinds of findings. They are labels of a metric and values in JSON, so a released one keeps its name.
const (
	KindBrokenLink       = "broken_link"
	KindClock            = "clock"
	KindCompactionHeld   = "compaction_held"
	KindCopyFailing      = "copy_failing"
	KindCopyOvertaken    = "copy_overtaken"
	KindDamaged          = "damaged"
	KindDiscarded        = "discarded"
	KindDiverged         = "diverged"
	KindFull             = "full"
	KindGivenUp          = "given_up"
	KindHealed           = "healed"
	KindHungDisk         = "hung_disk"
	KindIDsRebuilding    = "ids_rebuilding"
	KindIDsRejected      = "ids_rejected"
	KindLost             = "lost"
	KindMetadataDiffers  = "metadata_differs"
	KindMetadataRebuilt  = "metadata_rebuilt"
	KindMirrorKept       = "mirror_kept"
	KindMirrorOrphan     = "mirror_orphan"
	KindOldCopy          = "old_copy"
	KindOtherCluster     = "other_cluster"
	KindOverridden       = "overridden"
	KindOverriddenUnkept = "overridden_unkept"
	KindQueueDead        = "queue_dead"
	KindQueueHolds       = "queue_holds"
	KindQueueKept        = "queue_kept"
	KindQueueKeySplit    = "queue_key_split"
	KindQueueParked      = "queue_parked"
	KindQueueRetention   = "queue_retention"
	KindQueueStalled     = "queue_stalled"
	KindResumedWithout   = "resumed_without"
	KindRetentionDiffers = "retention_differs"
	KindRetentionHeld    = "retention_held"
	KindRolledBack       = "rolled_back"
	KindSlowDisk         = "slow_disk"
	KindStaleSettings    = "stale_settings"
	KindStray            = "stray"
	KindTierCopy         = "tier_copy"
	KindTierObjects      = "tier_objects"
	KindTierReadOnly     = "tier_read_only"
	KindTierRelease      = "tier_release"
	KindTierSweep        = "tier_sweep"
	KindTierUnverified   = "tier_unverified"
)

// Kind describes a kind of finding to an operator. The texts are Markdown, with links that start from docs/reference.
type Kind struct {
	Name    string
	Meaning string
	Risk    string // whether records are at risk
	Next    string // what the operator does
}

// Subject is a group of related kinds.
type Subject struct {
	Title string
	Kinds []Kind
}

// Subjects has every kind of finding that a node raises. docs/reference/findings.md is written from it.
var Subjects = []Subject{
	{"Disks, links and clocks", machineKinds},
	{"Damaged records", damageKinds},
	{"Crashes, elections and restored disks", historyKinds},
	{"Moves and metadata", clusterKinds},
	{"Retention", retentionKinds},
	{"Message ids", idKinds},
	{"Queues", queueKinds},
	{"Tiering", tierKinds},
	{"Mirrors", mirrorKinds},
}

var machineKinds = []Kind{{
	Name:    KindFull,
	Meaning: "A disk of the node lacks space, so the node rejects new records or new topics.",
	Risk:    "No. What was acknowledged stays, and producers retry.",
	Next: "Enlarge the disk, or [free space](../disk-space.md). Remove no file of the data directory by hand. If `df` " +
		"shows space, check quotas and inodes.",
}, {
	Name: KindSlowDisk,
	Meaning: "The node's disk has been much slower to flush than those of the others. The node is " +
		"[demoted](../cluster.md#demoted-nodes): it leads only what no other node can.",
	Risk: "No, but its copies may be out of sync, so stop no other node.",
	Next: "Check or replace the disk. The node leads again once its flushes stay below `sekali.replica.stall.ms`.",
}, {
	Name: KindHungDisk,
	Meaning: "Writes to the node's disk do not complete. The node is [demoted](../cluster.md#demoted-nodes), and sends " +
		"its clients to the others.",
	Risk: "No, but its copies fall behind, so stop no other node.",
	Next: "Thaw the file system, or check the device. The node returns by itself once writes complete.",
}, {
	Name: KindBrokenLink,
	Meaning: "This node and another do not hear each other, or recently did not. The node is " +
		"[demoted](../cluster.md#demoted-nodes).",
	Risk: "No, but some of its copies may be out of sync, so stop no other node.",
	Next: "Check the network and the firewall in both directions. The node leads again once its links have stayed up.",
}, {
	Name: KindClock,
	Meaning: "The node's clock has jumped, differs from another node's, or holds a deletion back. " +
		"[Clock findings](../deletions.md#clock-findings) says which of these are open.",
	Risk: "No. Something expires only when its time has really passed, whatever the clock says.",
	Next: "Set the clock right, and check its synchronisation.",
}}

var damageKinds = []Kind{{
	Name:    KindDamaged,
	Meaning: "A range of this copy is [damaged](../cluster-operations.md#damaged-records), and is not restored yet.",
	Risk:    "Yes, if the other replicas are lost before they have sent the range.",
	Next:    "Start the nodes that it waits for, or replace one that is gone for good. The rest is automatic.",
}, {
	Name: KindHealed,
	Meaning: "A [damaged range](../cluster-operations.md#damaged-records) was restored. A node lists its last 32 " +
		"restored or skipped ranges until it restarts.",
	Risk: "No. It is always resolved.",
	Next: "Check the disk.",
}, {
	Name:    KindLost,
	Meaning: "Every replica has responded, and none can read a range. Consumers stop there.",
	Risk:    "Yes. The records of that range are gone from the cluster.",
	Next: "Keep every node's directory, and see [damaged records](../cluster-operations.md#damaged-records). " +
		"`sekali cluster accept-loss` shows what skipping the range would do.",
}, {
	Name:    KindGivenUp,
	Meaning: "An operator has accepted the loss of a range, and consumers skip it.",
	Risk:    "The records of that range are lost. Nothing more is at risk, so it is always resolved.",
	Next:    "Check the disks, and send the records again if you have them elsewhere.",
}, {
	Name: KindDiscarded,
	Meaning: "The node has cut torn or damaged bytes from the end of a partition, of the write-ahead log or of its " +
		"metadata. After a power cut that is usually a write that was never acknowledged.",
	Risk: "Possibly, although it is always resolved. A copy that lacks records because of the cut shows as out of " +
		"sync or offline. If no in-sync replica can restore them, the text says that acknowledged records may be lost.",
	Next: "Read the node's log, which names each cut. If no crash came before it, check the disk.",
}}

var historyKinds = []Kind{{
	Name:    KindResumedWithout,
	Meaning: "[After a crash](../cluster.md#after-a-crash), the cluster went on without a node that had not returned.",
	Risk:    "Only if the running disks have lost flushed writes. The absent node is then the only one that has them.",
	Next: "Start that node on its own directory. It keeps and reports any such records. Only if its disk is lost, run " +
		"`sekali cluster give-up NODE`.",
}, {
	Name: KindDiverged,
	Meaning: "This copy has committed records that its leader lacks. It keeps them, and does not follow. Several disks " +
		"have lost data, or this node's files date from different times.",
	Risk: "Yes. This copy may be the only one with those records.",
	Next: "Keep the directory, stop the topic's producers, and follow " +
		"[these steps](../cluster.md#a-copy-that-contradicts-its-leader).",
}, {
	Name: KindOverridden,
	Meaning: "An election went without this copy, and so [overrode](../cluster-operations.md#overridden-records) " +
		"records that it had. They are set aside in the directory that the text names. A copy that cannot set them " +
		"aside waits, and does not follow.",
	Risk: "Yes. They may have been acknowledged, and the partition lacks them.",
	Next: "Read them with the command in the finding, send again what you need, and move the directory elsewhere. If " +
		"the text says *undecided*, first compare them with the partition, or you may store a record twice.",
}, {
	Name: KindOverriddenUnkept,
	Meaning: "An election went without the copy on a node whose release is too old to keep " +
		"[overridden records](../cluster-operations.md#overridden-records).",
	Risk: "Yes. That node deletes them when it follows again.",
	Next: "If that node is down, upgrade it or copy the partition's directory before it starts.",
}, {
	Name: KindStray,
	Meaning: "A directory whose name ends in `-stray` holds records that the cluster does not know of, such as a " +
		"replica that was moved away before it had followed a new leader.",
	Risk: "Yes. It may be the only copy of them.",
	Next: "Read them with `sekali dump`, and then move the directory elsewhere.",
}, {
	Name: KindOldCopy,
	Meaning: "The node has started on an older directory than it last ran on, such as a " +
		"[restored disk](../cluster.md#replacing-a-disk). It catches up from the others.",
	Risk: "No. It is always resolved.",
	Next: "If you did not intend that, check the node's volume.",
}, {
	Name: KindRolledBack,
	Meaning: "A partition's only in-sync copy is older than it was before a start, as on a " +
		"[restored disk](../cluster.md#replacing-a-disk).",
	Risk: "Yes. The offsets in the text are lost, and new records take their place.",
	Next: "If you have the former disk, send its records again. Check the offsets of the partition's groups. The " +
		"finding says what ends it.",
}}

var clusterKinds = []Kind{{
	Name: KindCopyFailing,
	Meaning: "A move or a rebuild [keeps failing](../cluster-nodes.md#moves-that-make-no-progress): the leader cannot " +
		"read its files, or the follower finds them invalid.",
	Risk: "Possibly. The leader's files may be damaged, and the new copy is not complete.",
	Next: "The leader verifies its files, and then lets another in-sync replica lead. If the finding stays, check the " +
		"disks of both nodes.",
}, {
	Name: KindCopyOvertaken,
	Meaning: "A move or a rebuild has [started again](../cluster-nodes.md#moves-that-make-no-progress), because " +
		"retention deleted records before it reached them.",
	Risk: "No, but the new copy is not complete.",
	Next: "Until it is in sync, raise the topic's retention or write less. For a move, a higher " +
		"`sekali.replica.move.bytes.per.second` also helps.",
}, {
	Name: KindMetadataRebuilt,
	Meaning: "The node has set [metadata](../metadata.md) aside that was damaged, missing or out of date, and has " +
		"written it anew or copied it from the others.",
	Risk: "No. It keeps its partitions, and the finding is always resolved.",
	Next: "Check the disk, unless the finding says that nothing is needed. It names the old files.",
}, {
	Name:    KindMetadataDiffers,
	Meaning: "The [metadata](../metadata.md) of another node differs from this node's.",
	Risk:    "Yes. That node may hold records that no other has.",
	Next:    "Keep that node's directory, and read its log.",
}, {
	Name: KindOtherCluster,
	Meaning: "A node of another cluster was started at a member's address, as after a " +
		"[restore](../recovery.md#restoring-a-whole-cluster) that left these nodes their directories.",
	Risk: "Yes. Clients may be writing to the cluster that was to be replaced.",
	Next: "Keep clients out, and keep every directory. That node's log says how to go on with either cluster.",
}}

var retentionKinds = []Kind{{
	Name: KindRetentionHeld,
	Meaning: "A setting would now keep less than the [recorded policy](../deletions.md#recorded-retention-settings), " +
		"and not every node's settings name it. The recorded value stays in force.",
	Risk: "No. The disks may fill.",
	Next: "Name the value that you want on every node, and restart. Or see what the new value would delete with " +
		"`sekali config accept NAME`.",
}, {
	Name:    KindRetentionDiffers,
	Meaning: "The nodes disagree about a setting of the [recorded policy](../deletions.md#recorded-retention-settings).",
	Risk:    "No, unless the text says that a node of an older release deletes by its own value.",
	Next:    "Give it the same value on every node, and restart those that you change.",
}, {
	Name: KindCompactionHeld,
	Meaning: "A leader [holds compaction back](../replication.md#copying) for a replica outside the ISR, so that it can " +
		"catch up without a new copy.",
	Risk: "No. It is always resolved. The partitions grow meanwhile.",
	Next: "Nothing. The wait ends when the replica is in sync or has not advanced for five minutes, or when its disk or " +
		"the leader's is full.",
}, {
	Name: KindStaleSettings,
	Meaning: "The node has not been able to [confirm its settings](../deletions.md#undoing-a-shorter-retention) for a " +
		"minute, so its retention, compaction and expiry wait.",
	Risk: "No. Its disk may fill.",
	Next: "Check that it reaches a majority of the nodes, and look for \"changed settings were not applied\" in its log.",
}}

var idKinds = []Kind{{
	Name: KindIDsRejected,
	Meaning: "A partition [rejects records with new message ids](../message-ids.md#when-ids-are-rejected): it has " +
		"reached a limit, or not all ids of its topic can be looked up.",
	Risk: "No stored record is. Producers retry, and fail once their timeout is over.",
	Next: "Remove the cause that the text names. The finding ends when the partition stores a new id, or soon after " +
		"the cause has gone.",
}, {
	Name: KindIDsRebuilding,
	Meaning: "The node " +
		"[reads a partition's message ids from its log](../message-ids.md#rebuilding-lost-or-damaged-ids), because " +
		"their files are damaged or missing, or the window covers more than they have. The text says how far it is.",
	Risk: "No. A leader rejects the ids that it cannot look up meanwhile.",
	Next: "Wait. If the text names damage or space, check the disk.",
}}

var queueKinds = []Kind{{
	Name: KindQueueHolds,
	Meaning: "Records have outlived `retention.ms`, and [retention waits](../queue-reference.md#retention) because the " +
		"queue has not finished one of them, or because its coordinator does not respond. An open letter keeps an " +
		"original that no copy can replace, and keeps the queue's present and former dead-letter topics. A queue also " +
		"holds a topic that it has not begun, if `sekali.share.topic` names it or it has read a deleted one of that name. " +
		"A [consumer group with the hold](../groups.md#making-retention-wait) raises the same finding for records " +
		"that it has not committed.",
	Risk: "No. The partition grows, and the disks may fill.",
	Next: "See with `sekali queue describe` what is unfinished. Run the workers, redrive or dismiss letters and " +
		"parked records, or wait for the delay. Give the dead-letter topic `retention.ms=-1` and `retention.bytes=-1`; " +
		"the log of the queue's coordinator says why it cannot use a letter's copy. Delete a queue that nobody needs. " +
		"The finding says how to leave a topic that the queue has not begun. For a group, see `sekali group describe`, " +
		"and run its workers or delete it.",
}, {
	Name: KindQueueKept,
	Meaning: "Records have reached the [delivery limit](../queue-reference.md#the-delivery-limit) of a queue without a " +
		"dead-letter topic. The queue keeps them, and delivers them again after pauses.",
	Risk: "Yes, unless retention waits for the queue. Too many of them also stop the partition's deliveries.",
	Next: "Let the workers accept or reject them, or give the queue a dead-letter topic.",
}, {
	Name: KindQueueParked,
	Meaning: "The queue has parked records: it does not deliver them until you send them back. They have reached the " +
		"[delivery limit](../queue-reference.md#the-delivery-limit), or their due time is malformed.",
	Risk: "Yes, unless [retention waits](../queue-reference.md#retention) for the queue.",
	Next: "If the due time is malformed, produce the record again with the right time, then run " +
		"`sekali queue dismiss`. Otherwise remove the cause and run `sekali queue redrive`, or dismiss the " +
		"record to give it up.",
}, {
	Name:    KindQueueRetention,
	Meaning: "The topic's retention may delete a delayed record before it has had its deliveries.",
	Risk:    "Yes. The record would never be processed.",
	Next:    "Let [retention wait](../queue-reference.md#retention) for the queue, or lift the size limit.",
}, {
	Name: KindQueueStalled,
	Meaning: "So many records of an ordered queue wait behind their keys that its " +
		"[look-ahead](../queue-reference.md#reading-past-blocked-keys) is used up. Later records of the partition " +
		"are not delivered.",
	Risk: "No. They are delivered, in order, once fewer records wait.",
	Next: "`sekali queue describe` names the key. Let its records be finished, and redrive or dismiss its letter.",
}, {
	Name:    KindQueueKeySplit,
	Meaning: "Within the last hour, an ordered queue has met one key in two partitions of its topic.",
	Risk:    "None is lost, but the records of such a key can be delivered out of order.",
	Next: "Give all producers [the same partitioner](../queue-reference.md#producers-of-an-ordered-queue), and check " +
		"the results of the affected keys.",
}, {
	Name:    KindQueueDead,
	Meaning: "The queue cannot write to its [dead-letter topic](../queues.md#dead-letters), so failed records wait.",
	Risk:    "They stay listed as dead, even beyond the topic's retention. Enough of them stop their partition.",
	Next:    "Remove the cause that the text names, such as a missing topic. The node tries again by itself.",
}}

var tierKinds = []Kind{{
	Name:    KindTierObjects,
	Meaning: "[Verification](../tiering.md#verification) has found objects in the bucket that are missing or damaged.",
	Risk:    "Yes. If the segment has left the disks, the bucket had the only copy.",
	Next: "Put the object back from the bucket's versions or replica, and remove any lifecycle rule that expires " +
		"current objects. Failing that, restore an older backup into another directory before you give records up.",
}, {
	Name:    KindTierRelease,
	Meaning: "The [verification](../tiering.md#verification) of a segment's copy has failed, so it stays on the disks.",
	Risk:    "No. The disks may fill.",
	Next:    "Remove the cause that the text names. The node tries again by itself.",
}, {
	Name: KindTierUnverified,
	Meaning: "Records left this copy before the bucket's were verified, and are " +
		"[set aside](../cluster-operations.md#overridden-records) in the directory that the text names.",
	Risk: "No. It is always resolved.",
	Next: "Do not send them again. Remove the directory once a consumer has read those offsets from the partition.",
}, {
	Name: KindTierReadOnly,
	Meaning: "The node lacks [the claim](../tiering.md#bucket-ownership) on its bucket, so it reads the bucket " +
		"but writes nothing there.",
	Risk: "No records are deleted, but the bucket gets no new segments or backups, and the disks may fill.",
	Next: "Run `sekali tier status`, and find out who owns the bucket before you claim it.",
}, {
	Name: KindTierCopy,
	Meaning: "The data directory is a copy of the one that has [the claim](../tiering.md#bucket-ownership) on " +
		"the bucket. It reads the bucket, but writes nothing there and keeps its local segments.",
	Risk: "Its new records reach no bucket, and the original may delete objects that the copy still needs.",
	Next: "If it is to replace the original, stop that for good and run `sekali tier claim`.",
}, {
	Name: KindTierSweep,
	Meaning: "The sweep, which deletes unneeded objects from the bucket, has failed or is held back, for example " +
		"because another directory disputes [the claim](../tiering.md#bucket-ownership).",
	Risk: "No. The bucket grows meanwhile.",
	Next: "Run `sekali tier status`, which shows the cause.",
}}

var mirrorKinds = []Kind{{
	Name: KindMirrorOrphan,
	Meaning: "Copies that a mirror made have no journal, or a topic is being discarded. They are read-only, and never " +
		"expire.",
	Risk: "No.",
	Next: "`sekali mirror promote NAME` shows what a takeover would do. For an interrupted discard, run the command in " +
		"the finding.",
}, {
	Name: KindMirrorKept,
	Meaning: "A topic has [kept records](../standby.md#records-left-out-by-a-failover), which a takeover or a new " +
		"copy has overridden. They stay until you delete it.",
	Risk: "They are missing from their own topic. Nothing deletes them, so it is always resolved.",
	Next: "Read the topic, send again what you need, and then delete it.",
}}
