package main

import (
	"strings"

	"github.com/alecthomas/kong"
)

// helpTexts are the help texts and lists of choices that are too long for the line of their flag.
var helpTexts = kong.Vars{
	"codecs":              "none,gzip,snappy,lz4,zstd",
	"levels":              "read_committed,read_uncommitted",
	"check_config":        "The broker's settings, where they differ from the defaults.",
	"check_repair":        "Give up what is damaged, and nothing else; says what is lost, and asks.",
	"export_topic":        "Only this one; may be repeated. All by default, and the committed offsets.",
	"client_security":     "How to come in, in the form of Kafka's client properties.",
	"acl_operation":       "What: all, read, write, create, delete, alter, describe, ...; may be repeated.",
	"user_password":       "Its first line is the password; without it that of standard input, or a prompt.",
	"user_mechanism":      "SCRAM-SHA-256 or SCRAM-SHA-512; may be repeated. PLAIN logs in by either.",
	"user_data":           "Data directory of a stopped broker to change instead of a running one.",
	"bench_topic":         "Topic to use; without it one is made, and deleted in the end.",
	"bench_duration":      "Nothing is due after so long; 10s for loads that write, without --records.",
	"bench_server":        "The broker's process, if it is on this machine; a sekali is found without.",
	"bench_rate":          "Records a second of all clients; latency counts from when each was due. 0: no limit.",
	"bench_txn_rate":      "Transactions a second of all clients; latency counts from when each was due. 0: no limit.",
	"bench_idempotent":    "Let the broker recognise retries; only with --acks all.",
	"consume_isolation":   "Whether undecided transactions are read: read_committed or read_uncommitted.",
	"group_state":         "Only this state (Empty, Stable, ...); may be repeated.",
	"reset_topic":         "All partitions of a topic, or those listed; may be repeated.",
	"reset_time":          "To the first record of this time, such as 2026-01-31T12:00:00Z, or later.",
	"reset_duration":      "To the first record of so long ago (such as 90m, 7d or PT1H), or later.",
	"txn_state":           "Only this state (Ongoing, PrepareCommit, CompleteAbort, ...); may be repeated.",
	"txn_start":           "First offset of the transaction, as find-hanging shows it.",
	"txn_max_timeout":     "The longest transaction timeout (transaction.max.timeout.ms); younger ones are left out.",
	"produce_header":      "A header of every record; may be repeated.",
	"produce_id_from_key": "Each key is also the message id, so the input can be sent again; see topic create --dedup.",
	"produce_compression": "Codec of the batches: none, gzip, snappy, lz4 or zstd.",
	"serve_listen":        "Address for clients; 127.0.0.1:9092 by default.",
	"serve_advertise":     "Address told to clients; by default the one they came in on.",
	"serve_admin":         "Console, metrics, health and profiles; 127.0.0.1:9644 by default, 'none' for none.",
	"serve_durability":    "When a write is acknowledged; fsync by default.",
	"serve_cluster":       "All nodes of a cluster as HOST or HOST:PEER_PORT (9192), the same list on each.",
	"serve_node":          "This node's id. By default its position in --cluster, or with --join the next free one.",
	"serve_join":          "Nodes of a running cluster to ask for a place, as HOST or HOST:PEER_PORT (9192).",
	"serve_peer":          "Where the other nodes reach this one; with port 9192 by default, and the one after it.",
	"serve_secret_file":   "File with the secret that the nodes share; by default $$SEKALI_CLUSTER_SECRET.",
	"serve_password":      "Its first line is the password of --initial-user.",
	"serve_config":        "Settings in the form of Kafka's server.properties.",
	"serve_stop_timeout":  "The longest an orderly stop may take; by default 30 s, plus 1 ms for each partition.",
	"serve_log_format":    "Form of the log on standard error: text or json.",
	"cluster_status":      "Show nodes, etcd and partitions; exit 0 healthy, 1 not, 2 no status.",
	"topic_set":           "A topic setting; may be repeated. Also --config.",
	"topic_partitions":    "Number of partitions; -1: the broker's num.partitions.",
	"topic_dedup":         "Drop a record whose message id was stored within this time, from 1s to 3650d.",
	"topic_unset":         "Take a setting back to the broker's default; may be repeated.",

	"client_b": "Where the broker listens; by default $$SEKALI_BOOTSTRAP, then bootstrap.servers of " +
		"--command-config, then " + defaultBootstrap + ". Also --bootstrap-server, --brokers.",
	"consume_from": "Where to begin in each partition: start, end, OFFSET, -N (the last N records), @MS, " +
		"a time (2026-01-31T12:00:00Z, 2026-01-31; UTC unless it says otherwise) or a time ago (-1h).",
	"consume_format": `How to print a record, such as '%p %o %k %v\n': %t topic, %p partition, %o offset, %k key, ` +
		"%v value, %h headers, %T timestamp, %d time, %K and %V sizes, %x state of its transaction.",
	"consume_queue": "Take records as a worker of this queue, and accept what was written out. " +
		"--exit-at-end then stops when no record is available.",
	"consume_group": "Read as a member of this consumer group, and commit what was written out. " +
		"--from then counts only where the group has committed nothing.",
	"produce_acks": "all or 1: wait until the records are durable; 0: no response, so losses and rejections go unseen.",
	"produce_not_before": "Queues deliver the records only from this time on: 2030-01-31T09:00:00Z, or +10m from the " +
		"start of the command.",
	"produce_line": "The longest line that is read, such as 64MiB. By default it follows from the topic's " +
		"max.message.bytes, or is 8MiB (JSON: 16MiB) where that is unknown or batches are compressed.",
	"produce_separator":   `What is before this in a line is the record's key; '\t' is a tab.`,
	"produce_raw":         "Keep every byte but the line feed: a byte order mark, UTF-16, a carriage return.",
	"produce_transaction": "Write all lines in one transaction; a bad line or a signal aborts it.",
	"produce_id":          "The same, under this transactional id; an earlier producer with that id is fenced.",
	"produce_txn_timeout": "The broker aborts a transaction that takes longer.",

	"mirror_security": "TLS and SASL for the target, as client properties.",
	"mirror_b": "Nodes of the target; by default $$SEKALI_BOOTSTRAP, then bootstrap.servers of --command-config, " +
		"then " + defaultBootstrap + ".",

	"cluster_accept_loss": "Skip damaged records that no replica can read; they are lost.",
	"move_addresses":      "Give the new addresses of all nodes that move together, as ID=HOST[:PORT],...",
	"spread_replicas":     "Give every topic this replication factor. By default, each topic keeps its own.",
	"cluster_give_up": "Stop waiting for a node that is down. Partitions may continue without records that only this " +
		"node has.",
	"cluster_elect_stale": "Elect an out-of-sync replica where no in-sync replica is left, which can lose " +
		"acknowledged records. Without --execute, only show the plan.",
	"detach_loss": "Detach the node even if it may lack acknowledged records. It then serves its partitions without " +
		"them.",
	"elect_unclean": "Hold an unclean election: any running replica may become the leader at once, and acknowledged " +
		"records that it lacks are lost. Prefer cluster give-up or cluster elect-stale.",
	"elect_stale_execute": "Elect the leaders, whose new records take the offsets of any records that they lack. " +
		"Without this flag, nothing changes.",
	"replace_loss": "Replace the node even if it has the only in-sync replica of a partition. That partition stays " +
		"offline until you elect an out-of-sync replica, which may lack acknowledged records.",
	"spread_json": "When the command has succeeded, print the plan as JSON on standard output. All other output goes " +
		"to standard error.",

	"queue_from_end":    "Start at the end of the topic, so that the records which it has now are not delivered.",
	"queue_set":         "Give any setting of the queue; may be repeated.",
	"letters_reason":    "Select only dead letters whose reason contains this text.",
	"letters_partition": "Select only records that the queue read from this partition; may be repeated.",
	"queue_backoff":     "Wait this long before retrying a failed record. The delay doubles with each further failure.",
	"queue_max_backoff": "Limit the delay before a retry to this, or to --backoff if that is longer.",
	"queue_deliveries": "Give up on a record after this many deliveries, and write its dead letter. The default is " +
		"10.",
	"queue_pass_letters": "With --ordered, deliver the later records of a key even if an earlier one is a dead " +
		"letter. A redrive then delivers that record out of order.",
	"queue_letters": "Write dead letters to this topic, by default dlq.QUEUE. With an empty name, the queue has no " +
		"dead-letter topic.",
	"queue_if_not_exists": "Succeed if the queue exists, unless it lacks a safeguard that your flags ask for, such " +
		"as ordering. If a worker auto-created the queue, add the missing settings.",
	"queue_delete_force": "Delete the queue even if it has unfinished records, or dead letters that could be " +
		"redriven. A new queue cannot tell those records from finished ones.",
	"letters_offset": "Select only the record at this offset of --partition, even if it is waiting for a retry; may " +
		"be repeated. A redrive delivers it at once, even if it is parked for an invalid due time, which may be " +
		"too early.",
	"letters_delayed": "Instead of dead letters, select the records that wait for a retry because a worker failed or " +
		"postponed them.",
	"letters_same_topic": "Assume that dead letters without a topic id come from the current topic. If one comes " +
		"from a deleted topic of the same name, the wrong record may be appended or dismissed.",
	"redrive_copy": "If the original record is gone from its topic, append the copy that the dead letter holds. " +
		"Every consumer of the topic sees it as a new record, and may process it again.",
	"redrive_early": "Also deliver the records that are parked because their due time is invalid. They are delivered " +
		"at once, which may be too early.",
	"dismiss_execute": "Dismiss the records, so that the queue never delivers them again. Without this flag, nothing " +
		"changes.",

	"switch_timeout": "Wait up to this long for the source to become idle. If it does not, nothing changes.",
	"mirror_discard": "Delete a topic on the target, so that the mirror copies it again. Records that the source " +
		"lacks are saved in another topic.",
	"discard_from": "Compare the topic with these brokers of the source. Without this flag, all its records are " +
		"saved in another topic.",
	"mirror_topics": "Copy the topics whose whole name matches. By default, copy all whose names do not begin with " +
		"two underscores.",
	"mirror_interval": "Record a consistency point this often. That is a state in which every transaction is " +
		"complete or absent, and to which a failover returns.",
	"mirror_adopt": "Continue a topic that the target already has, if the last batch of each partition equals the " +
		"source's batch at that offset. The topic becomes read-only for clients.",
	"promote_torn": "Fail over even if the target cannot be brought to a consistency point. Transactions may then be " +
		"half applied, and groups may repeat or skip work.",
	"mirror_loose": "Copy without consistency points, for a source that hides its internal topics. A failover then " +
		"needs --accept-torn, and may leave transactions half applied.",

	"terminate_commit": "Commit the prepared transaction. Use this only if your database has stored its token.",
	"terminate_token": "Give the token of the transaction if it is prepared. A prepared transaction cannot be ended " +
		"without its token.",
	"complete_abort": "Abort the transaction. Use this only if your database has not stored the token, and never " +
		"will.",
	"terminate_abort": "Abort the transaction. If it is prepared, use this only if your database has not stored its " +
		"token, and never will.",
	"txn_force": "Abort the transaction in this partition even if its coordinator still counts it as open. This " +
		"breaks atomicity: the transaction may still commit in its other partitions.",

	"restore_name": "Restore this backup instead of the newest. For the names, run sekali tier backups.",
	"tier_wait":    "Wait up to this long until no upload is due and no problem remains.",
	"restore_loss": "Restore even if objects that the backup needs are missing from the bucket. Their records are " +
		"lost, and duplicates of those and earlier records may be stored again.",
	"tier_status": "Show the bytes on disk, in the bucket and due for upload. Exit with 0 if healthy, 1 if not, and " +
		"2 if unknown.",
	"claim_loss": "Take the bucket even if its owner is still running, or if it may hold records that this cluster " +
		"lacks. Those records can be lost, so first read the plan, which the command prints without --execute.",

	"set_override":    "Give one setting, which overrides --config; may be repeated.",
	"search_until":    "Search only the records before this offset or time. The time may be relative, as for --from.",
	"search_continue": "Continue the same search from the cursor at which it stopped.",
	"prune_idle":      "Select the groups that have had no member and no commit for this long.",
	"quota_user":      "Select this user. Clients that do not log in are the user ANONYMOUS.",
	"move_to":         "List the nodes of all new replicas, with the preferred leader first.",
	"accept_names": "Accept the defaults of only these settings. If you name none, accept every default that is held " +
		"back.",
	"confirm_yes": "Continue without asking, even if consumers may lose records or deduplication may miss duplicates.",
	"quota_names": "Name the quotas to delete, such as producer_byte_rate. If you name none, all quotas of the " +
		"selected user, client id or address are deleted.",
	"trim_before": "Delete the records before this offset, or before a time such as 2026-01-31T12:00:00Z. The value " +
		"'end' deletes up to the end of the partition.",
}

// insertHelpTexts replaces a leading ${name} by one of helpTexts. Given them as variables, kong would parse them all
// for every flag, which takes longer than most commands do.
func insertHelpTexts(k *kong.Kong) error {
	insert := func(text *string) {
		if name, rest, ok := strings.Cut(strings.TrimPrefix(*text, "${"), "}"); ok && helpTexts[name] != "" {
			*text = helpTexts[name] + rest
		}
	}
	return kong.Visit(k.Model, func(node kong.Visitable, next kong.Next) error {
		switch node := node.(type) {
		case *kong.Node:
			insert(&node.Help)
		case *kong.Value:
			insert(&node.Help)
			insert(&node.Enum)
		}
		return next(nil)
	})
}

// helpCmd lists help among the commands; normalize turns it into --help before it could run.
type helpCmd struct {
	Command []string `arg:"" optional:"" name:"command"`
}
