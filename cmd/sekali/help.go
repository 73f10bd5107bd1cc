package main

import (
	"strings"

	"github.com/alecthomas/kong"
)

// helpTexts are the help texts and lists of choices that are too long for the line of their flag.
var helpTexts = kong.Vars{
	"codecs":              "none,gzip,snappy,lz4,zstd",
	"levels":              "read_committed,read_uncommitted",
	"check_config":        "The daemon's settings, where they differ from the defaults.",
	"check_repair":        "Give up what is damaged, and nothing else; says what is lost, and asks.",
	"export_topic":        "Only this one; may be repeated. All by default, and the committed offsets.",
	"client_security":     "How to come in, in the form of Kafka's client properties.",
	"acl_operation":       "What: all, read, write, create, delete, alter, describe, ...; may be repeated.",
	"user_password":       "Its first line is the password; without it that of standard input, or a prompt.",
	"user_mechanism":      "SCRAM-SHA-256 or SCRAM-SHA-512; may be repeated. PLAIN logs in by either.",
	"user_data":           "Data directory of a stopped daemon to change instead of a running one.",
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
	"txn_force":           "Although the coordinator knows the transaction; a later commit keeps its other partitions.",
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
	"topic_partitions":    "Number of partitions; -1: the daemon's num.partitions.",
	"topic_dedup":         "Drop a record whose message id was stored within this time, from 1s to 3650d.",
	"topic_unset":         "Take a setting back to the daemon's default; may be repeated.",

	"client_b": "Where the daemon listens; by default $$SEKALI_BOOTSTRAP, then bootstrap.servers of " +
		"--command-config, then " + defaultBootstrap + ". Also --bootstrap-server, --brokers.",
	"consume_from": "Where to begin in each partition: start, end, OFFSET, -N (the last N records), @MS, " +
		"a time (2026-01-31T12:00:00Z, 2026-01-31; UTC unless it says otherwise) or a time ago (-1h).",
	"consume_format": `How to print a record, such as '%p %o %k %v\n': %t topic, %p partition, %o offset, %k key, ` +
		"%v value, %h headers, %T timestamp, %d time, %K and %V sizes, %x state of its transaction.",
	"consume_queue": "Take records as a worker of this queue, and accept what was written out. " +
		"--exit-at-end then stops when no record is available.",
	"consume_group": "Read as a member of this consumer group, and commit what was written out. " +
		"--from then counts only where the group has committed nothing.",
	"produce_acks": "all: durable, and each record once; 1: a failover can lose a record, and a retry can repeat it; " +
		"0: no response, so rejections go unseen.",
	"produce_not_before": "Queues deliver the records only from this time on: 2030-01-31T09:00:00Z, or +10m from the " +
		"start of the command.",
	"produce_line": "The longest line that is read, such as 64MiB. By default it follows from the topic's " +
		"max.message.bytes, or is 8MiB (JSON: 16MiB) where that is unknown or batches are compressed.",
	"produce_separator":   `What is before this in a line is the record's key; '\t' is a tab.`,
	"produce_raw":         "Keep every byte but the line feed: a byte order mark, UTF-16 or -32, a carriage return.",
	"produce_transaction": "Write all lines in one transaction; a bad line or a signal aborts it.",
	"produce_id":          "The same, under this transactional id; an earlier producer with that id is fenced.",
	"produce_txn_timeout": "The broker aborts a transaction that takes longer.",

	"mirror_security": "TLS and SASL for the target, as client properties.",
	"mirror_loose":    "Find no cuts, for a source that hides its internal topics; promote then needs --accept-torn.",
	"mirror_b": "Nodes of the target; by default $$SEKALI_BOOTSTRAP, then bootstrap.servers of --command-config, " +
		"then " + defaultBootstrap + ".",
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
