package notice

import "log/slog"

// Kind says what has happened. Its value travels between nodes, which may be of different releases.
type Kind string

// The kinds. Their wordings say what each means.
const (
	NoWindow     Kind = "no_window"
	IDsPass      Kind = "ids_pass"
	WrongHeader  Kind = "wrong_header"
	InvalidID    Kind = "invalid_id"
	Conflict     Kind = "conflict"
	Duplicate    Kind = "duplicate"
	NoGeneration Kind = "no_generation"
	TimedOut     Kind = "timed_out"
	Terminated   Kind = "terminated"
	LocksExpire  Kind = "locks_expire"

	ConflictDropped Kind = "conflict_dropped"
	NoID            Kind = "no_id"
	WeakAcks        Kind = "weak_acks"
	ReadsAborted    Kind = "reads_aborted"
	TakenOver       Kind = "taken_over"

	Rejected       Kind = "rejected"
	GivenUp        Kind = "given_up"
	Unacknowledged Kind = "unacknowledged"
	KeepsFailing   Kind = "keeps_failing"
)

// Wording is what the log and the console say of a kind. It has nothing that a client chose.
type Wording struct {
	Level slog.Level // Info for what a correct client may cause
	Title string
	Unit  string // what Count counts; empty for a lasting state that samples reveal, which is logged once
	Help  string // with settings and commands in backticks
}

// Wording returns the zero value for a kind of a later release.
func (k Kind) Wording() Wording { return wordings[k] }

const afterAbort = "The program must do the transaction's work again: a worker goes back to its committed offsets, " +
	"or restarts."

var wordings = map[Kind]Wording{
	NoWindow: {
		Level: slog.LevelWarn, Title: "message ids are ignored, because the topic has no window",
		Help: "Duplicates are stored. Change nothing if the client copies the header from records that it reads, as to " +
			"a retry, dead-letter or output topic: a deduplication window there can drop records. Only if the client gives " +
			"each message an id of its own, set `sekali.dedup.window.ms` of this one topic, as with " +
			"`sekali topic alter TOPIC --dedup 1d`.",
	},
	IDsPass: {
		Level: slog.LevelInfo, Title: "message ids pass through a topic without a window",
		Help: "Change nothing if the client copies the header from records that it reads, since a deduplication window " +
			"could then drop records. If it gives each message an id of its own and expects duplicates to be dropped, set " +
			"`sekali.dedup.window.ms`, as with `sekali topic alter TOPIC --dedup 1d`.",
	},
	WrongHeader: {
		Level: slog.LevelWarn, Title: "message ids are ignored, because their header has another name",
		Help: "Duplicates are stored. If that header is the message's own id and all of the topic's producers use it, " +
			"name it in the topic's `sekali.dedup.header`. Otherwise let the client send the name that the topic expects, " +
			"exactly, and resend none of its earlier records: those have no id.",
	},
	InvalidID: {
		Level: slog.LevelWarn, Title: "a batch was rejected for a missing or unusable message id", Unit: "rejection",
		Help: "None of its records was stored. Let the client give each record one id of 1 to 256 bytes, and a key if " +
			"the topic compares ids by partition. Then send them again.",
	},
	Conflict: {
		Level: slog.LevelWarn, Title: "a batch was rejected, because a message id came with other content", Unit: "rejection",
		Help: "None of its records was stored, so send the others again. Compare the record with its original. Another " +
			"message needs another id. A duplicate must have the same key and value. Only if that is impossible, and " +
			"no two messages share an id, set `sekali.dedup.on.conflict=drop` on the topic.",
	},
	Duplicate: {
		Level: slog.LevelInfo, Title: "duplicates were dropped by their message ids", Unit: "record",
		Help: "Each had the key and value of its original. That is right for a duplicate. A record that is sent again " +
			"on purpose, such as a dead letter, needs a new id. A retry or dead-letter topic must have no deduplication " +
			"window.",
	},
	ConflictDropped: {
		Level: slog.LevelWarn, Title: "records were dropped although they differ from the originals of their message ids",
		Unit: "record",
		Help: "They were acknowledged, and their content is not in the topic, which has " +
			"`sekali.dedup.on.conflict=drop`. Compare one with its original. Another message, each output of one input, " +
			"and a corrected result need ids of their own: give them those, and send them again. If only a detail such " +
			"as the time of sending differs, move that into a header.",
	},
	NoID: {
		Level: slog.LevelWarn, Title: "an HTTP write to a topic with a window had no message id", Unit: "request",
		Help: "Duplicates are stored. Give each record an `id`, or the request an `Idempotency-Key`. Other HTTP " +
			"headers, such as `ce-id` or `Webhook-Id`, are not stored and give no id.",
	},
	WeakAcks: {
		Level: slog.LevelWarn, Title: "a producer does not wait for the replicas of a topic with a window or protection",
		Help: "Records that it takes for stored are lost if the leader fails before its followers have them. Set " +
			"`acks=all` and `enable.idempotence=true` in the producer.",
	},
	ReadsAborted: {
		Level: slog.LevelWarn, Title: "a consumer reads aborted records",
		Help: "It has `isolation.level=read_uncommitted`, which is the default of most clients, so it gets a transaction's " +
			"records once for each attempt. Set `isolation.level=read_committed` in the consumer, in Spark as " +
			"`kafka.isolation.level`, and check what it has made of those records.",
	},
	Rejected: {
		Level: slog.LevelWarn, Title: "records were rejected, and their producer will not retry", Unit: "record",
		Help: "No record of the batch was stored. Many programs drop such records without a word, and with `acks=0` they " +
			"are not even told. Remove the cause, and send the records again. Some clients split a batch that is too " +
			"large by themselves.",
	},
	KeepsFailing: {
		Level: slog.LevelWarn, Title: "a client keeps asking for what does not exist or is not allowed",
		Help: "The request cannot succeed until somebody acts. If the topic is unknown, correct its name in the client, " +
			"or create it. If the client is denied, compare its needs with `sekali acl list`.",
	},
	GivenUp: {
		Level: slog.LevelWarn, Title: "records were discarded, because their producer had given up waiting", Unit: "record",
		Help: "They waited for the node until the producer closed its connection, and were never acknowledged. A producer " +
			"sends them again, unless it has run out of retries or has exited. With `enable.idempotence=true`, the node " +
			"stores such records and drops the resend.",
	},
	Unacknowledged: {
		Level: slog.LevelWarn, Title: "a producer without idempotence got no acknowledgement of stored records",
		Unit: "record",
		Help: "If it sends them again, they are stored twice. Set `enable.idempotence=true` in the producer, or give each " +
			"record a message id and the topic a deduplication window.",
	},
	TakenOver: {
		Level: slog.LevelWarn, Title: "a transactional id is taken over again and again", Unit: "takeover",
		Help: "Either two running instances share the `transactional.id`, and each needs one of its own, or one " +
			"instance keeps failing in its transaction and is restarted. Read the logs of the clients.",
	},
	NoGeneration: {
		Level: slog.LevelWarn, Title: "a transaction commits offsets without a generation in a group of several members",
		Help: "The node cannot tell which member commits, and lets the first producer after a rebalance win. A worker " +
			"that repeats its records after a rejection can still duplicate its output. Pass the consumer's " +
			"group metadata with the offsets. kafkajs and aiokafka cannot: there, first give each output a message id of " +
			"its own, made from its input's topic, partition and offset and its own number among that input's outputs. " +
			"Then give the output topic a deduplication window.",
	},
	TimedOut: {
		Level: slog.LevelWarn, Title: "a transaction timed out and was aborted", Unit: "abort",
		Help: afterAbort + " If a node has rejected or throttled the producer, remove that cause: " +
			"`sekali group describe` names it for a worker. Otherwise, unless the producer had crashed, do less in one " +
			"transaction, or raise its `transaction.timeout.ms`.",
	},
	Terminated: {
		Level: slog.LevelWarn, Title: "a transaction was aborted by an operator", Unit: "abort",
		Help: afterAbort,
	},
	LocksExpire: {
		Level: slog.LevelWarn, Title: "a worker's locks keep expiring", Unit: "record",
		Help: "The records are delivered again, so their work is repeated, and they use up their deliveries. Take fewer at " +
			"once: in Java, set `share.acquire.mode=record_limit` and a small `max.poll.records`. For long jobs, renew the " +
			"locks, or raise the queue's `share.record.lock.duration.ms`.",
	},
}
