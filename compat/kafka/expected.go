package main

import (
	"fmt"
	"strings"
)

// expectation is a difference that is meant: which steps show it, what each broker answers there, and why. '*' in the
// texts stands for anything. count is the number of steps that show it; more or fewer fail the run.
type expectation struct {
	script string
	steps  []string // one of these patterns
	kafka  string
	sekali string
	count  int
	reason string
}

// The reasons that several expectations share.
const (
	whyInForce = "`log.retention.ms` and `log.roll.ms` show the value in force. Kafka shows the defaults only under " +
		"`log.retention.hours` and `log.roll.hours`."
	whyPermanent = "A batch that cannot be decoded gets an error that blames the batch. Some clients retry Kafka's " +
		"error for ever."
	whyOldCommit = "sekali supports OffsetCommit version 1. sarama before 1.41 sends it unasked and by default hides " +
		"the failure, so its groups would read everything again."
	whyCreated = "The Metadata response that creates a topic describes it, so the first write of kafka-go succeeds. " +
		"Kafka reports it as unknown, and so does sekali if the topic was deleted since the node started."
	whyStart = "Every rejection of a batch includes the log start offset. Kafka omits it if it rejects the batch before " +
		"the log sees it. Clients use it only with OUT_OF_ORDER_SEQUENCE_NUMBER and UNKNOWN_PRODUCER_ID."
	whyBlame = "If one record makes a batch invalid, the response names it (KIP-467). Kafka does so only for invalid " +
		"keys, timestamps and offsets."
	whyMalformed = "Records with wrong lengths, counts or offset deltas are rejected even if they are compressed. Kafka " +
		"stores them, and a consumer then stalls at that offset or sees offsets twice."
	whyReencode = "A batch whose offset deltas do not count up from 0 is rejected, because sekali does not rewrite " +
		"records."
	whySecond = "Bytes after a partition's batch are rejected (KIP-98). Kafka silently drops a partial second batch."
	whyHeader = "A batch with flags or producer ids that no client may set is rejected, because they would mislead " +
		"consumers or the check for duplicates."
	whyDuplicate = "On a topic with CreateTime, the response to a duplicate has the append time -1, as the original's " +
		"had. Kafka returns a time, which clients take for the record's timestamp."
	whyCovered = "A retry is recognized even if it is older than the producer's last five batches or is batched " +
		"differently. It succeeds with the original offset if that is found, and otherwise gets " +
		"DUPLICATE_SEQUENCE_NUMBER. After Kafka's error, librdkafka gives up, and other modern clients send the records " +
		"again under a new epoch, which stores them twice."
	whyEmpty = "On an empty log, a new producer must begin with sequence 0, since a higher one means that earlier " +
		"batches are missing. Kafka accepts any first sequence, and then rejects the earlier batches."
	whyTwice = "If any request names a partition or topic twice, each entry is executed and gets a response, in order. " +
		"Kafka drops the repetition."
	whyCodecs = "Compressed data that some consumers cannot read is rejected: a second gzip member (which librdkafka " +
		"skips) or snappy-java header, bytes after a gzip member or an LZ4 frame, or a wrong content checksum."
	whyNode   = "The requests between Kafka's brokers and controllers are not supported."
	whySecure = "There are no delegation tokens."
	whyBomb   = "`max.decompressed.message.bytes` is 64 MiB by default, to bound memory. Kafka allows 2 GiB."
	whyAhead  = "`message.timestamp.after.max.ms` has no default limit. Kafka rejects a batch with a record over an " +
		"hour ahead."
	whySyn = "A topic setting's synonyms include the broker settings that it can inherit. Kafka omits some."
)

// expectations is the list of every difference in codes and bytes. differences.md has the same list.
func expectations() []expectation {
	var all []expectation
	all = append(all, produceExpectations()...)
	all = append(all, producerExpectations()...)
	all = append(all, oauthExpectations()...)
	all = append(all, readExpectations()...)
	all = append(all, adminExpectations()...)
	all = append(all, transactionExpectations()...)
	all = append(all, groupExpectations()...)
	all = append(all, shareExpectations()...)
	all = append(all, quotaExpectations()...)
	return append(all, servedExpectations()...)
}

func produceExpectations() []expectation {
	const ok, stored, nothing = "code 0, base 0, time -1, start 0", "1 batches, *", "0 batches, end 0: "
	bits := []string{"delete horizon bit", "producer -2", "producer with epoch -1", "append time bit"}
	return []expectation{
		{"headers", []string{"no records: empty", "ten bytes", "thirty bytes of a batch", "batch without its last byte",
			"magic 0", "magic 1"}, "code 87, base -1, time -1, start -1", "code 87, base -1, time -1, start 0", 6, whyStart},
		{"versions", []string{"version * zstd"}, "code 76, base -1, time -1, start -1", "code 76, base -1, time -1, start 0",
			2, whyStart},
		{"headers", []string{"two batches"}, "code 87, base -1, time -1, start -1", "code 87, *, start 0, records 0", 1, whyBlame},
		{"headers", []string{"one batch and *"}, ok, "code 87, *", 2, whySecond},
		{"headers", []string{"one batch and *: stored"}, stored, nothing, 2, whySecond},
		{"headers", []string{"length 49"}, "code 2, *", "code 87, *", 1,
			"A batch whose length field is too small for its records is rejected for the bytes that follow it."},
		{"headers", []string{"length 2147483647", "codec 5", "codec 6", "codec 7"}, "code -1, *", "code 87, *", 4,
			whyPermanent},
		{"headers", bits, ok, "code *", 4, whyHeader},
		{"headers", stored2(bits), stored, nothing, 4, whyHeader},
		{"requests", []string{"transactional bit without a producer"}, ok, "code 87, *", 1, whyHeader},
		{"requests", []string{"stored in 1"}, "1 batches, *", nothing, 1, whyHeader},
		{"requests", []string{"damaged transactional batch*"}, "code 53, *", "code 2, *", 1,
			"A batch with a wrong checksum is reported as corrupt even if its header says that it is transactional, because " +
				"the header cannot be trusted."},
		{"requests", []string{"a partition twice"}, "code 0, base 2, *", "requests0 code 0, base 2, *; requests0 code 0, base 3, *",
			1, whyTwice},
		{"requests", []string{"stored in 0"}, "3 batches, *", "4 batches, *", 1, whyTwice},
		{"requests", []string{"records null: connection"}, "stays open", "answers", 1,
			"A Produce request with null records gets INVALID_RECORD. Kafka never responds."},
		{"append-time", []string{"offset deltas 0, 0"}, "code 0, *", "code 87, *", 1, whyReencode},
		{"append-time", []string{"offset deltas 0, 0, gzip"}, "code -1, *", "code 87, *", 1, whyPermanent},
		{"append-time", []string{"stored"}, "8 batches, *", "7 batches, *", 1, whyReencode},
		{"records", []string{"*"}, "code 87, base -1, time -1, start 0", "code 87, base -1, time -1, start 0, records *", 20, whyBlame},
		{"records", []string{"*, gzip"}, ok, "code 87, *", 3, whyMalformed},
		{"records", []string{"*, gzip: stored"}, stored, nothing, 3, whyMalformed},
		{"records", []string{"offset deltas *"}, ok, "code 87, *", 4, whyReencode},
		{"records", []string{"offset deltas *: stored"}, stored, nothing, 4, whyReencode},
		{"records", []string{"offset deltas *, gzip", "length of 6 bytes"}, "code -1, *", "code 87, *", 5, whyPermanent},
		{"codecs", []string{"*"}, "code -1, *", "code 87, *", 9, whyPermanent},
		{"codecs", unreadable, ok, "code 87, *", 5, whyCodecs},
		{"codecs", stored2(unreadable), stored, nothing, 5, whyCodecs},
	}
}

// unreadable are the compressed forms that Kafka stores and some consumers cannot read.
var unreadable = []string{"lz4 with *", "gzip of two members", "gzip with bytes behind it", "snappy two xerial streams"}

// stored2 is the steps that read back what these steps stored.
func stored2(steps []string) (out []string) {
	for _, s := range steps {
		out = append(out, s+": stored")
	}
	return out
}

func producerExpectations() []expectation {
	const dup, plain = "code 0, base *, time 1760000000000, start *", "code 0, base *, time -1, start *"
	return []expectation{
		{"producers", []string{"*"}, dup, plain, 16, whyDuplicate},
		{"pipelined", []string{"round 2, *"}, dup, plain, 5, whyDuplicate},
		{"delete-records", []string{"so does a duplicate", "duplicate of what was deleted"}, dup, plain, 2, whyDuplicate},
		{"producers", []string{"older than five batches: *"}, "code 45, base -1, *", "code 0, base *", 2, whyCovered},
		{"producers", []string{"covered with other borders: *", "next: *"}, "code 45, *", "code 46, base -1, time -1, start 0", 4,
			whyCovered},
		{"producers", []string{"unknown producer from 7, empty log: 1. *", "unknown producer from 7, empty log: 3. *"},
			"code 0, base 0, *", "code 45, *", 2, whyEmpty},
		{"producers", []string{"unknown producer from 7, empty log: 2. *"}, "code 45, *", "code 0, base 0, *", 1, whyEmpty},
		{"producers", []string{"unknown producer from 7, empty log: stored"}, "1 batches, *", "1 batches, *", 1, whyEmpty},
	}
}

func readExpectations() []expectation {
	return []expectation{
		{"list-offsets", []string{"a partition twice"}, "code 42, *", "code 42, *; code 42, *", 1, whyTwice},
		{"list-offsets", []string{"all deleted, timestamp -3"}, "code 0, offset 16, *", "code 0, offset -1, time -1, epoch -1", 1,
			"Once all records are deleted, a search for the largest timestamp finds nothing. Kafka returns a deleted offset."},
		{"fetch-places", []string{"as a follower"}, "*code 6, *", "*code 29, *", 1,
			"A client that fetches as a follower is never authorized, because nodes do not replicate through Fetch."},
		{"fetch-places", []string{"isolation 2"}, "code -1, *", "code 0, *", 1,
			"A Fetch request with an isolation level other than 0 or 1 is accepted."},
		{"fetch-places", []string{"a partition twice"}, "*places 0: *", "*places 0: *places 0: *", 1, whyTwice},
		{"fetch-sizes", []string{"two and a half batches a partition"}, "*a torn batch*", "*[0..0 1..1 *", 1,
			"Batches are sent whole. Kafka cuts the last one at the byte limit, and clients throw that part away."},
		{"fetch-sizes", []string{"negative", "negative a partition"}, "*code -1, *", "*code 0, *", 2,
			"A negative byte limit is treated as 0."},
		{"fetch-sizes", []string{"an error ends the wait: waited"}, "true", "false", 1,
			"A Fetch request that names an unknown partition returns at once. Kafka waits for the other partitions."},
		{"topic-made-again", []string{"after its deletion"}, "*code 3, *", "*code 100, *", 1,
			"If a fetch session names a deleted topic by id, the error says that the id is unknown. franz-go reports this " +
				"error to its caller, but retries Kafka's silently."},
	}
}

func adminExpectations() []expectation {
	const made = "*: code 0, 1 partitions, *"
	return []expectation{
		{"internal-topics", []string{"create *"}, made, "*: code 42, *", 2,
			"Clients cannot create the internal topics. The coordinators create them with the settings they need."},
		{"create-topics", []string{"told max.decompressed.message.bytes"}, "\"2147483639\", *", "\"67108864\", *", 1, whyBomb},
		{"describe-configs", []string{"topic max.decompressed.message.bytes"}, "\"2147483639\", *", "\"67108864\", *", 1,
			whyBomb},
		{"create-topics", []string{"told message.timestamp.after.max.ms"}, "\"3600000\", *", "\"9223372036854775807\", *", 1,
			whyAhead},
		{"describe-configs", []string{"topic message.timestamp.after.max.ms"}, "\"3600000\", *", "\"9223372036854775807\", *",
			1, whyAhead},
		{"create-topics", []string{"told min.insync.replicas"}, "\"1\", source 3, *", "\"1\", source 5, *", 1,
			"A topic's default `min.insync.replicas` is reported as built in. Kafka reports it as a stored cluster default."},
		{"delete-topics", []string{"name and id of one topic"}, "\"deleted-3\": code 42, *",
			"\"deleted-3\": code 42, *; \"deleted-3\": code 42, *", 1, whyTwice},
		{"describe-configs", []string{"topic *"}, "*, synonyms", "*, synonyms *", 9, whySyn},
		{"describe-configs", []string{"topic min.insync.replicas"}, "\"1\", type 3, source 3, *", "\"1\", type 3, source 5, *", 1,
			"A topic's default `min.insync.replicas` is reported as built in. Kafka reports it as a stored cluster default."},
		{"describe-configs", []string{"topic retention.ms"}, "*, synonyms retention.ms=\"5000\"(1)",
			"*, synonyms retention.ms=\"5000\"(1) log.retention.ms=\"-1\"(5)", 1, whySyn},
		{"describe-configs", []string{"version *"}, "*, 1 synonyms, *", "*, 2 synonyms, *", 4, whySyn},
		{"describe-configs", []string{"broker log.retention.hours"}, "\"168\", *", "\"-1\", *", 1,
			"Records do not expire unless a retention is set, so the default is -1. Kafka's is seven days."},
		{"describe-configs", []string{"broker log.retention.ms"}, "null, *", "\"-1\", *", 1, whyInForce},
		{"describe-configs", []string{"broker log.roll.ms"}, "null, *", "\"604800000\", *", 1, whyInForce},
		{"describe-configs", []string{"broker listeners"}, "*read only false*", "*read only true*", 1,
			"`listeners` is read-only, so adding or removing a listener takes a restart."},
		{"describe-configs", []string{"broker producer.id.expiration.ms"}, "*, type 3, *", "*, type 5, *", 1,
			"`producer.id.expiration.ms` has the type long, so it may exceed 24 days. In Kafka it is an int."},
		{"describe-configs", []string{"broker queued.max.request.bytes", "broker max.connections"}, "\"*\", *", "\"*\", *", 2,
			"`queued.max.request.bytes` and `max.connections` set a limit by default. In Kafka they do not."},
		{"describe-configs", []string{"all brokers"}, "code 0, 1 settings", "code 0, 0 settings", 1,
			"A new node has no stored cluster defaults. Kafka stores `min.insync.replicas` when it is formatted."},
		{"describe-configs", []string{"client metrics"}, "code 0, *", "code 42, *", 1,
			"The subscription to client metrics (KIP-714) is fixed, so it cannot be described as a config resource."},
		{"alter-configs", []string{"operation 9"}, "code -1, *", "code 42, *", 1,
			"An unknown operation in IncrementalAlterConfigs is reported as the client's error."},
		{"alter-configs", []string{"broker, unknown"}, "code 0", "code 40", 1,
			"An unknown broker setting is rejected, which reveals a misspelled name."},
		{"alter-configs", []string{"broker, bad value"}, "code 42", "code 40", 1,
			"An invalid value gets the same error for a broker as for a topic."},
		{"metadata", []string{"by id, version 11", "neither name nor id"}, "no broker, controller -1, *", "broker 1 at *", 2,
			"Metadata lists the brokers and the controller even if a topic entry is invalid. Kafka lists none."},
		{"metadata", []string{"first use", "version 3 always allows creation"}, "*: code 3, internal false*",
			"*: code 0, internal false, 0: code 0 leader 1*", 2, whyCreated},
		{"every-version", []string{"Metadata v0", "Metadata v1", "Metadata v2", "Metadata v3"}, "Topics 3", "", 4, whyCreated},
	}
}

func servedExpectations() []expectation {
	no := func(reason string, keys ...string) expectation {
		return expectation{"api-versions", keys, "*-*", "not served", len(keys), reason}
	}
	all := []expectation{
		no("Streams groups are not supported.", "key 88 *", "key 89 *", "key 93 *"),
		no("There is no share coordinator, because a queue's state lies with its group.",
			"key 83 *", "key 84 *", "key 85 *", "key 86 *", "key 87 *"),
		no(whySecure, "key 38 *", "key 39 *", "key 40 *", "key 41 *"),
		no(whyNode, "key 64 *", "key 80 *", "key 81 *", "key 94 *"),
		{"api-versions", []string{"key 71 *", "key 72 *"}, "not served", "0-0", 2,
			"Client metrics (KIP-714) are accepted and shown in the console. Kafka accepts them only with a plugin."},
		{"api-versions", []string{"key 8 *"}, "2-10", "1-10", 1, whyOldCommit},
		{"group-offsets", []string{"no group, every version: *. commit v1"}, "closed", "0 code 0", 1, whyOldCommit},
		{"every-version", []string{"OffsetCommit v1*"}, "closed", "*", 2, whyOldCommit},
	}
	return append(all, expectation{"api-versions", []string{"finalized *"}, "*-*", "", 2,
		"ApiVersions lists only supported features, because clients choose by them. Those for streams groups " +
			"and eligible leader replicas are absent."})
}

// matches tells whether '*' of a pattern can stand for what text has there.
func matches(pattern, text string) bool {
	parts := strings.Split(pattern, "*")
	if len(parts) == 1 {
		return pattern == text
	}
	if !strings.HasPrefix(text, parts[0]) {
		return false
	}
	text = text[len(parts[0]):]
	last := parts[len(parts)-1]
	for _, p := range parts[1 : len(parts)-1] {
		i := strings.Index(text, p)
		if i < 0 {
			return false
		}
		text = text[i+len(p):]
	}
	return strings.HasSuffix(text, last)
}

// explains tells whether a difference is the one expected.
func (e *expectation) explains(d difference) bool {
	if e.script != d.script || !matches(e.kafka, d.kafka) || !matches(e.sekali, d.sekali) {
		return false
	}
	for _, s := range e.steps {
		if matches(s, d.step) {
			return true
		}
	}
	return false
}

// judge holds the differences found against those expected. A difference belongs to the first expectation that explains
// it. Only scripts that ran are looked at.
func judge(found []difference, expected []expectation, ran func(script string) bool) (wrong []string) {
	count := make([]int, len(expected))
	for _, d := range found {
		known := false
		for i := range expected {
			if known = expected[i].explains(d); known {
				count[i]++
				break
			}
		}
		if !known {
			wrong = append(wrong, "not expected: "+d.String())
		}
	}
	for i, e := range expected {
		if ran(e.script) && count[i] != e.count {
			wrong = append(wrong, fmt.Sprintf("expected %d times, seen %d times: %s / %s: %q, %q", e.count, count[i], e.script,
				strings.Join(e.steps, " | "), e.kafka, e.sekali))
		}
	}
	return wrong
}
