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
	KindMetadataFailed   = "metadata_failed"
	KindMetadataRebuilt  = "metadata_rebuilt"
	KindMirrorKept       = "mirror_kept"
	KindMirrorOrphan     = "mirror_orphan"
	KindOldCopy          = "old_copy"
	KindOtherCluster     = "other_cluster"
	KindOverridden       = "overridden"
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
	KindSlowLink         = "slow_link"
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
	Risk:    "No. Acknowledged records stay, and producers retry the rejected records.",
	Next: "Enlarge the disk, or [free space](../disk-space.md). Do not remove any file of the data directory by " +
		"hand. If `df` shows free space, check whether a disk quota or the inodes are used up.",
}, {
	Name: KindSlowDisk,
	Meaning: "The node's fsyncs have been much slower than those of the other nodes. The cluster has " +
		"[demoted](../cluster.md#demoted-nodes) the node, so it leads only the partitions that no other node can " +
		"lead.",
	Risk: "No, but the node's replicas may be out of sync, so do not stop another node.",
	Next: "Check or replace the disk. The node leads again once its fsyncs are consistently faster than " +
		"`sekali.replica.stall.ms` (250 ms by default).",
}, {
	Name: KindHungDisk,
	Meaning: "Writes to the node's disk do not complete. The cluster has [demoted](../cluster.md#demoted-nodes) " +
		"the node, which moves its leaderships to other nodes. The node redirects its clients to those nodes.",
	Risk: "No, but the node's replicas fall behind, so do not stop another node.",
	Next: "If the file system is frozen, thaw it. Otherwise check the device. The node recovers by itself once " +
		"writes complete.",
}, {
	Name: KindBrokenLink,
	Meaning: "This node and another node cannot reach each other, or recently could not. The cluster has " +
		"[demoted](../cluster.md#demoted-nodes) the node, so it leads only the partitions that no other node can " +
		"lead.",
	Risk: "No, but some of the node's replicas may be out of sync, so do not stop another node.",
	Next: "Check the network and the firewall in both directions. The node leads again once its connections to " +
		"the other nodes have stayed up for a while.",
}, {
	Name: KindSlowLink,
	Meaning: "The round trips between this node and the others have been too slow for 3 s. The cluster has " +
		"[demoted](../cluster.md#demoted-nodes) the node, so it leads only the partitions that no other node can " +
		"lead.",
	Risk: "No, but writes can be slow, and some of the node's replicas may be out of sync, so do not stop another node.",
	Next: "Check the node's network. The node leads again once the round trips have stayed below 500 ms for a while.",
}, {
	Name: KindClock,
	Meaning: "The node's clock has jumped, or differs from another node's clock. The finding also appears when " +
		"data looks old enough to expire, but the node keeps the data because it cannot confirm that so much time " +
		"has passed. [Clock findings](../deletions.md#clock-findings) says in which cases the finding is open.",
	Risk: "No. Data expires only when its time has really passed, whatever the clock says.",
	Next: "Correct the clock, and check the machine's time synchronisation.",
}}

var damageKinds = []Kind{{
	Name: KindDamaged,
	Meaning: "A range of offsets in this node's replica is [damaged](../cluster-operations.md#damaged-records), " +
		"and the node has not yet restored the range from another replica. A single node has no other replica, so " +
		"its consumers stop when they reach the range. Right after a single node has started, the finding can say " +
		"that a range is \"not yet verified again\". If the range is whole by then, the finding goes within seconds.",
	Risk: "On a cluster, yes, if the other replicas are lost before they have sent the range to this node. On a " +
		"single node, the records of the range are lost unless a backup has them.",
	Next: "On a cluster, if the finding says that the repair is waiting for other nodes, start those nodes. Replace " +
		"any node that is gone for good. This node then restores the range automatically. On a single node, " +
		"[restore the file or repair the directory](../recovery.md#while-the-node-is-running).",
}, {
	Name: KindHealed,
	Meaning: "The node has restored a [damaged range of offsets](../cluster-operations.md#damaged-records). " +
		"Until it restarts, a node lists the last 32 ranges that it has restored or skipped.",
	Risk: "No. The finding is only information, so it is always listed as resolved.",
	Next: "Check the disk on which the damage occurred.",
}, {
	Name: KindLost,
	Meaning: "A range of offsets is damaged, and every replica has reported that it cannot read the range. " +
		"Consumers stop when they reach the range.",
	Risk: "Yes. The records of that range are gone from the cluster.",
	Next: "Keep every node's data directory, and see [damaged records](../cluster-operations.md#damaged-records). To " +
		"let consumers continue, you can skip the range with `sekali cluster accept-loss`. Without `--execute`, that " +
		"command only shows what skipping would do.",
}, {
	Name:    KindGivenUp,
	Meaning: "An operator has accepted the loss of a damaged range of offsets, and consumers now skip that range.",
	Risk: "The records of that range are lost. No other records are at risk, so the finding is always listed as " +
		"resolved.",
	Next: "Check the disks, and send the records again if you have them elsewhere.",
}, {
	Name: KindDiscarded,
	Meaning: "The node has truncated half-written or damaged bytes from the end of a partition, of the " +
		"write-ahead log or of its metadata. After a power cut, those bytes are usually a write that was never " +
		"acknowledged.",
	Risk: "Possibly. If the truncation left a replica without records that it should have, `sekali cluster status` " +
		"shows that replica as out of sync or offline. If no in-sync replica can restore the records, the finding " +
		"says that acknowledged records may be lost. The finding itself is always listed as resolved, even then.",
	Next: "Read the node's log, which names each truncation. If the node had not crashed, check the disk.",
}}

var historyKinds = []Kind{{
	Name: KindResumedWithout,
	Meaning: "[After a crash](../cluster.md#after-a-crash), the cluster resumed without waiting for a node that " +
		"had not come back.",
	Risk: "Only if the disks of the running nodes have lost writes that they had already fsynced. The absent " +
		"node is then the only node that has those records.",
	Next: "Start the absent node on its own data directory. If that node has records that the other nodes lack, it " +
		"keeps and reports them. Only if that node's disk is lost, run `sekali cluster give-up NODE`, which makes " +
		"the cluster stop waiting for the node.",
}, {
	Name: KindDiverged,
	Meaning: "This node's replica has committed records that the partition's leader lacks. The replica keeps " +
		"those records, and does not follow the leader. Either several disks have lost data, or this node's files " +
		"date from different points in time.",
	Risk: "Yes. This replica may be the only one that has those records.",
	Next: "Keep this node's data directory, stop the topic's producers, and follow " +
		"[these steps](../cluster.md#a-copy-that-contradicts-its-leader).",
}, {
	Name: KindOverridden,
	Meaning: "An election chose a leader that lacks some records of this node's replica. Those records are " +
		"[overridden](../cluster-operations.md#overridden-records): their offsets now belong to other records. The " +
		"node has saved the overridden records in the directory that the finding names. If the node cannot save " +
		"them, its replica waits, and does not follow the leader.",
	Risk: "Yes. The overridden records may have been acknowledged, and the partition no longer has them.",
	Next: "Read the saved records with the command in the finding, and resend those that you need. Then move the " +
		"directory with the saved records out of the data directory. If the finding says *undecided*, the node could " +
		"not tell where the overridden records begin, and may also have saved records that the partition still has. " +
		"In that case, compare the saved records with the partition before you resend any, or you may store a record " +
		"twice.",
}, {
	Name: KindStray,
	Meaning: "A directory whose name ends in `-stray` holds records that the cluster does not know of. For " +
		"example, a node keeps its replica in this way if the replica was reassigned to another node before it had " +
		"followed a newly elected leader.",
	Risk: "Yes. That directory may be the only place that has these records.",
	Next: "Read the records with `sekali dump`, and then move the `-stray` directory out of the data directory.",
}, {
	Name: KindOldCopy,
	Meaning: "The node has started on an older data directory than the one it last ran on, for example on a " +
		"[restored disk](../cluster.md#restored-disks). The node catches up from the other nodes.",
	Risk: "No. The finding is only information, so it is always listed as resolved.",
	Next: "If you did not mean to start the node on older data, check that it has the right volume.",
}, {
	Name: KindRolledBack,
	Meaning: "A node has started with fewer records than it had before, for example on a " +
		"[restored disk](../cluster.md#restored-disks), in a partition of which it has the only in-sync replica.",
	Risk: "Yes. The records at the offsets that the finding names are lost, and new records reuse those offsets.",
	Next: "If you still have the former disk, resend the lost records from it. Check the committed offsets of the " +
		"groups that read the partition, because a group that had read the lost records may skip the new records at " +
		"those offsets. Then clear the finding, as its text describes.",
}}

var clusterKinds = []Kind{{
	Name: KindCopyFailing,
	Meaning: "A partition is being copied to a new or rebuilt replica, and the transfer " +
		"[keeps failing](../cluster-nodes.md#moves-that-make-no-progress). Either the leader cannot read its files, " +
		"or the follower finds them invalid.",
	Risk: "Possibly. The leader's files may be damaged, and the new replica is not complete.",
	Next: "First give the leader time to fix the problem. The leader verifies its files, and lets another in-sync " +
		"replica lead if the transfer still fails. If the finding stays, check the disks of the leader and the " +
		"follower.",
}, {
	Name: KindCopyOvertaken,
	Meaning: "A partition is being copied to a new or rebuilt replica, and the transfer has had to " +
		"[start again](../cluster-nodes.md#moves-that-make-no-progress). Retention deleted records on the leader " +
		"before they had been copied.",
	Risk: "No, but the new replica is not complete.",
	Next: "Until the new replica is in sync, raise the topic's retention or write less to the topic. If the " +
		"partition is being moved, you can also speed up the transfer by raising its rate limit, " +
		"`sekali.replica.move.bytes.per.second`.",
}, {
	Name: KindMetadataRebuilt,
	Meaning: "Some of the node's [metadata](../metadata.md) was damaged, missing or out of date. The node has " +
		"set the old files aside, and has rewritten the metadata or copied it from the other nodes.",
	Risk: "No. The node keeps its partitions, and the finding is always listed as resolved.",
	Next: "Check the node's disk, unless the finding says \"no command is needed\". The finding also says where the " +
		"node has put the old metadata files.",
}, {
	Name: KindMetadataFailed,
	Meaning: "A write to the file `sekali.meta` of a single node has failed. Until the node restarts, topics and " +
		"settings cannot change, and a queue cannot begin to read a partition that it has not read before.",
	Risk: "No. Acknowledged records and changes stay.",
	Next: "Check the disk, and then restart the node.",
}, {
	Name:    KindMetadataDiffers,
	Meaning: "The [metadata](../metadata.md) of another node differs from this node's.",
	Risk:    "Yes. The other node may hold records that exist nowhere else.",
	Next:    "Keep the data directory of the node that the finding names, and read that node's log.",
}, {
	Name: KindOtherCluster,
	Meaning: "A node of another cluster was started at the address of one of this cluster's nodes. That can " +
		"happen if you [restore a backup](../recovery.md#restoring-a-whole-cluster) on one node while the other " +
		"nodes still have their old data directories.",
	Risk: "Yes. Clients may be writing to the old cluster, which the restored cluster was meant to replace.",
	Next: "Keep clients away from both clusters, and keep every data directory. The log of the node at that " +
		"address says how to continue with either cluster.",
}}

var retentionKinds = []Kind{{
	Name: KindRetentionHeld,
	Meaning: "The cluster [records its retention settings](../deletions.md#recorded-retention-settings). One of " +
		"these settings would now shorten retention, but is missing from the settings of at least one node. The " +
		"recorded value therefore stays in force.",
	Risk: "No, but the disks may fill.",
	Next: "Put the value that you want into the settings of every node, and restart the nodes. Or, if you want the " +
		"value that shortens retention, run `sekali config accept NAME` with the setting's name. That command shows " +
		"what the value would delete, and applies the value if you add `--execute`.",
}, {
	Name: KindRetentionDiffers,
	Meaning: "The nodes have different values for one of the " +
		"[retention settings that the cluster records](../deletions.md#recorded-retention-settings).",
	Risk: "No, unless the finding says that a node runs an older release. Such a node deletes records according to " +
		"the value in its own settings, not the value that the cluster has recorded.",
	Next: "Give the setting the same value on every node, and restart the nodes that you change.",
}, {
	Name: KindCompactionHeld,
	Meaning: "A leader is [delaying compaction](../replication.md#copying) for a replica outside the ISR, so " +
		"that the replica can catch up without copying the whole partition again.",
	Risk: "No, but the partitions grow meanwhile. The finding is always listed as resolved.",
	Next: "None. Compaction resumes when the lagging replica is back in sync, or when that replica has made no " +
		"progress for five minutes. Compaction also resumes if the replica's disk or the leader's disk is full.",
}, {
	Name: KindStaleSettings,
	Meaning: "Before a node deletes data, a majority of the nodes must " +
		"[confirm that its settings are current](../deletions.md#undoing-a-shorter-retention). This node has had no " +
		"confirmation for a minute, so it has paused retention, compaction and expiry.",
	Risk: "No, but the node's disk may fill.",
	Next: "Check that the node can reach a majority of the nodes. The other possible cause is that the node has " +
		"failed to apply a change of settings, so also look for \"changed settings were not applied\" in its log.",
}}

var idKinds = []Kind{{
	Name: KindIDsRejected,
	Meaning: "A partition [rejects records with new message ids](../message-ids.md#when-ids-are-rejected). " +
		"Either the partition has reached a limit on ids, or it cannot look up all ids of its topic, and so cannot " +
		"tell whether a record is a duplicate.",
	Risk: "Stored records are safe. Producers retry the rejected records, and fail when their timeout expires.",
	Next: "Remove the cause that the finding names. The finding disappears when the partition stores a new id, " +
		"or soon after the cause has gone.",
}, {
	Name: KindIDsRebuilding,
	Meaning: "The node is " +
		"[rebuilding a partition's message ids](../message-ids.md#rebuilding-lost-or-damaged-ids) from the " +
		"partition's log. Either the files that store the ids are damaged or missing, or the deduplication window " +
		"reaches further back than those files do. The finding shows the progress.",
	Risk: "No. Until the rebuild has finished, the partition's leader rejects any record whose id it cannot look up, " +
		"rather than risk storing a duplicate.",
	Next: "Wait. If the finding mentions damage or a lack of space, check the disk.",
}}

var queueKinds = []Kind{{
	Name: KindQueueHolds,
	Meaning: "Records are older than `retention.ms`, but a [retention hold](../queue-reference.md#retention) keeps " +
		"them until a queue has finished them. A " +
		"[consumer group with a retention hold](../groups.md#making-retention-wait) raises the same finding for " +
		"records that it has not committed. These are the possible causes:\n\n" +
		"1. The queue has not finished one of the records.\n" +
		"2. A failed record has an *unresolved* dead letter, one that nobody has redriven or dismissed yet. " +
		"Retention keeps the original record if the dead letter holds " +
		"[no copy that can replace the original](../queue-reference.md#retention-and-dead-letters).\n" +
		"3. The topic is the queue's present or former dead-letter topic, and the queue has unresolved dead letters. " +
		"Retention keeps that topic's records, because a dead letter may hold the last copy of a failed record.\n" +
		"4. The queue has not begun to read the topic, but its hold already applies there. Either the queue's " +
		"setting `sekali.share.topic` names the topic, or the queue used to read a deleted topic of the same name.\n" +
		"5. The coordinator of the queue or group does not respond, so the partition's leader cannot find out which " +
		"records are finished.",
	Risk: "No, but the partition grows, and the disks may fill.",
	Next: "Run `sekali queue describe` to see what is unfinished. Then take the step that fits the cause:\n" +
		"  - If records are waiting to be processed (cause 1), run the workers. If a record is delayed, wait until " +
		"it is due.\n" +
		"  - If records are [parked](#queue_parked) or have unresolved dead letters (causes 1 to 3), redrive them, " +
		"which delivers them again, or dismiss them.\n" +
		"  - For cause 2, give the dead-letter topic `retention.ms=-1` and `retention.bytes=-1`. A dead letter's " +
		"copy can replace the original record only if that topic keeps the copy forever. If the queue's coordinator " +
		"cannot use a copy, the coordinator's log says why.\n" +
		"  - If the queue is not meant to read the topic (cause 4), follow the steps in the finding.\n" +
		"  - If the coordinator does not respond (cause 5), make the queue's or group's partition of " +
		"`__consumer_offsets` available.\n" +
		"  - If nobody needs the queue, delete it.\n" +
		"  - If the finding names a consumer group, run `sekali group describe` to see its lag. Then run the group's " +
		"workers, or delete the group if nobody needs it.",
}, {
	Name: KindQueueKept,
	Meaning: "Records have reached the [delivery limit](../queue-reference.md#the-delivery-limit) of a queue " +
		"without a dead-letter topic. The queue keeps these records and goes on retrying them, with a wait before " +
		"each attempt.",
	Risk: "Yes. The topic's retention can delete the records. A [retention hold](../queue-reference.md#retention) on " +
		"the queue protects them from `retention.ms`, but not from `retention.bytes`. Also, once a partition has " +
		"16,384 unfinished records, including these, the queue delivers no new records from that partition.",
	Next: "Let the workers accept or reject the records, or give the queue a dead-letter topic.",
}, {
	Name: KindQueueParked,
	Meaning: "The queue has *parked* some records, which means that it does not deliver them until you redrive " +
		"them. Either the records have reached the [delivery limit](../queue-reference.md#the-delivery-limit), or " +
		"the header with their due time is malformed. A queue without a dead-letter topic can also park a record " +
		"that a Go worker rejects, or whose delay the queue rejects.",
	Risk: "Yes. The topic's retention can delete the records. A [retention hold](../queue-reference.md#retention) on " +
		"the queue protects them from `retention.ms`, but not from `retention.bytes`.",
	Next: "If the due time is malformed, produce the record again with the right time, and then run `sekali queue " +
		"dismiss` for the parked record. If the record was parked for another reason, fix what made its deliveries " +
		"fail, and run `sekali queue redrive` to have it delivered again. If you no longer want a record processed, " +
		"dismiss it.",
}, {
	Name: KindQueueRetention,
	Meaning: "The topic's retention may delete a delayed record before the record is due, or before its last " +
		"retry.",
	Risk: "Yes. If retention deletes the delayed record, no worker can process it any more.",
	Next: "Give the queue a [retention hold](../queue-reference.md#retention), so that `retention.ms` waits until " +
		"the queue has finished the record. A hold does not stop `retention.bytes`. So if the finding names a size " +
		"in bytes, set the topic's `retention.bytes` to -1.",
}, {
	Name: KindQueueStalled,
	Meaning: "In an ordered queue, a record waits until the earlier records with the same key are finished. So " +
		"many records of one partition are waiting that the queue has reached the " +
		"[limit of its look-ahead](../queue-reference.md#reading-past-blocked-keys). The queue delivers no later " +
		"records from that partition.",
	Risk: "No. The later records are delivered, in order, once fewer records are waiting.",
	Next: "`sekali queue describe` names the blocked key. Let the workers finish that key's records. If a dead " +
		"letter blocks the key, redrive or dismiss the dead letter.",
}, {
	Name:    KindQueueKeySplit,
	Meaning: "Within the last hour, an ordered queue has found the same key in two partitions of its topic.",
	Risk:    "No record is lost, but the records with that key can be delivered out of order.",
	Next: "Give all producers [the same partitioner](../queue-reference.md#producers-of-an-ordered-queue), and " +
		"check what the workers did with the affected keys.",
}, {
	Name: KindQueueDead,
	Meaning: "The queue cannot write to its [dead-letter topic](../queues.md#dead-letters), so failed records " +
		"are waiting for their dead letters to be written.",
	Risk: "The failed records wait in the queue, in the state `dead`, even beyond their topic's retention. The " +
		"waiting records count towards `share.partition.max.record.locks`, so too many of them stop all deliveries " +
		"from their partition.",
	Next: "Remove the cause that the finding names, such as a missing dead-letter topic. The node retries by " +
		"itself.",
}}

var tierKinds = []Kind{{
	Name:    KindTierObjects,
	Meaning: "[Verification](../tiering.md#verification) has found objects in the bucket that are missing or damaged.",
	Risk: "Yes. If the segment has already been deleted from the local disks, the bucket was the only place that " +
		"had its records.",
	Next: "Restore the object from an earlier version in the bucket, or from a replica of the bucket. Remove any " +
		"lifecycle rule that expires current objects. If you cannot get the object back, a sekali backup from before " +
		"the segment's upload may still contain the records. Restore that backup into another directory and look " +
		"there, before you accept their loss.",
}, {
	Name: KindTierRelease,
	Meaning: "A segment was uploaded to the bucket, but the [verification](../tiering.md#verification) of the " +
		"uploaded object has failed. The segment therefore stays on the local disks.",
	Risk: "No, but the disks may fill.",
	Next: "Remove the cause that the finding names. The node retries by itself.",
}, {
	Name: KindTierUnverified,
	Meaning: "This node's replica has dropped local records before anybody had verified that the bucket has them " +
		"intact. That can happen [after an election](../cluster-operations.md#tiered-records-after-an-election). As " +
		"a precaution, the node has saved the records in the directory that the finding names.",
	Risk: "No. The finding is only information, so it is always listed as resolved.",
	Next: "Do not resend these records, because they should be in the bucket. To confirm that, read their offsets " +
		"from the partition with a consumer. Remove the directory that the finding names only after the consumer " +
		"has received the records.",
}, {
	Name: KindTierReadOnly,
	Meaning: "The node does not [own its bucket](../tiering.md#bucket-ownership), so it reads the bucket but " +
		"writes nothing there.",
	Risk: "No records are deleted, but the bucket gets no new segments or backups, and the disks may fill. After a " +
		"restore, a detach or a repair, the finding is listed as resolved, because a restore drill needs no claim. " +
		"A node that is to serve in production still needs the claim.",
	Next: "Run `sekali tier status`, and find out who owns the bucket before you take it over with `sekali tier " +
		"claim`.",
}, {
	Name: KindTierCopy,
	Meaning: "The node runs on a [copy or snapshot](../tiering.md#copies-and-snapshots) of a data directory, and " +
		"the original directory owns the bucket. The node reads the bucket, but uploads and deletes nothing there, " +
		"and keeps its local segments.",
	Risk: "Possibly. This node's new records are not uploaded, and the original node may delete objects in the " +
		"bucket that this node still needs.",
	Next: "If this node is meant to replace the original node, stop the original for good. Then run `sekali tier " +
		"claim` to make this node the bucket's owner.",
}, {
	Name: KindTierSweep,
	Meaning: "[Garbage collection](../tiering.md#garbage-collection), which the status calls the *sweep*, is not " +
		"deleting unneeded objects from the bucket. It has failed or has to wait, for example because a node with " +
		"another data directory disputes [who owns the bucket](../tiering.md#bucket-ownership).",
	Risk: "No, but the bucket grows meanwhile.",
	Next: "Run `sekali tier status`, which shows the cause.",
}}

var mirrorKinds = []Kind{{
	Name: KindMirrorOrphan,
	Meaning: "Some topics are read-only and their records never expire, for one of two reasons:\n\n" +
		"1. The topics are the copies that a mirror writes to, but that mirror's " +
		"[journal](../standby.md#the-journal) is missing. The journal is the topic `__mirror.NAME`, in which the " +
		"mirror saves its state.\n" +
		"2. `sekali mirror discard` has begun to [delete the topic](../standby.md#discarding-a-topic), and has not " +
		"finished.",
	Risk: "No.",
	Next: "If the journal is missing, a failover makes the topics writable. Run `sekali mirror promote NAME` to see " +
		"what the failover would do; it changes nothing until you add `--execute`. Without a journal, the failover " +
		"also needs `--accept-torn`, because transactions may be half applied. If a discard was interrupted, run the " +
		"command in the finding.",
}, {
	Name: KindMirrorKept,
	Meaning: "A failover, `sekali mirror discard`, or a mirror that cannot continue a topic has " +
		"[left some records out](../standby.md#records-left-out-by-a-failover) of their original topic, and has " +
		"saved them in the topic that the finding names. The records stay there until you delete that topic.",
	Risk: "The records are missing from their original topic, but nothing deletes them automatically from the topic " +
		"in which they are saved. The finding is therefore always listed as resolved.",
	Next: "Read the saved records, and resend those that you need and that the original topic still lacks. Then " +
		"delete the topic that the finding names.",
}}
