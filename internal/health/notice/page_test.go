package notice

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite docs/reference/notices.md")

const pageIntro = `<!-- Written from kinds.go and page_test.go by: go test ./internal/health/notice -update -->
# Notices

A [notice](../monitoring.md#notices-about-clients) is a node's warning about a likely mistake in a client. This page
lists every notice under its message in the log, in alphabetical order. A correct client can also cause a notice of the
level INFO. In the messages, a *window* is a topic's [deduplication window](../message-ids.md).

A *sampled* check looks at only some requests, so **the absence of its notice proves nothing**. Most notices are logged
again if they recur, with the number of occurrences and the details of the latest.
[Limits](limits.md#notices) says how often a node samples and logs.
`

const exemptTopics = "Retry and dead-letter topics cause no such notice: the node passes over topics with a word " +
	"such as `retry`, `dlt`, `dlq` or `repartition` in their name, and records with the retry or " +
	"dead-letter headers of common frameworks. To silence the notice for another topic, set the " +
	"topic's `sekali.dedup.header` to a name that no record uses."

// causes say what makes a node post each kind. Only the manual shows them.
var causes = map[Kind]string{
	NoWindow: "A record with a message id reaches a topic without a deduplication window, outside a " +
		"transaction. Either the topic has just stored the same record with the same id, or none of your " +
		"topics has a window. The check is sampled. " + exemptTopics,
	IDsPass: "A record with a message id reaches a topic without a deduplication window, but the program may " +
		"just have copied the header from its input. The node assumes so if the record is in a " +
		"transaction, or if it is no known duplicate and some other topic has a window. The check is " +
		"sampled. " + exemptTopics,
	WrongHeader: "A record lacks the header from which the topic reads ids, but has a similar header such as " +
		"`Message-Id` or `x-message_id`. The check is sampled. " + exemptTopics,
	InvalidID: "A record lacks a required id, or its id is invalid, for example too long. The notice gives the " +
		"cause.",
	Conflict: "A record has the id of an earlier record, but another key or value. The notice says where the " +
		"earlier record is.",
	Duplicate: "A topic has dropped a duplicate. The notice says where the original of the latest duplicate is.",
	ConflictDropped: "A topic has dropped a record with a known id but another key or value. The notice says where " +
		"the original is.",
	NoID: "An HTTP request writes a record without a message id to a topic that deduplicates, and has no " +
		"`Idempotency-Key` header either.",
	WeakAcks: "A producer uses `acks=0` on a replicated topic that has a deduplication window or is protected " +
		"from deletion. The check is sampled.",
	ReadsAborted: "A consumer has read into an aborted transaction. sekali's own clients cause no notice, because " +
		"they read uncommitted records only on request.",
	Rejected: "A batch gets an error that clients do not retry, for example for its size, a missing key or a " +
		"missing right. With `acks=0`, any error counts. The notice gives the cause and the number of " +
		"records.",
	GivenUp: "A producer without idempotence has closed its connection while its requests waited for the node.",
	Unacknowledged: "The node has stored records without a producer id or message ids, but their request failed or " +
		"its connection closed.",
	TakenOver: "A new producer has displaced another with the same transactional id five times, with at most ten " +
		"minutes between one time and the next. A takeover counts only if the id's last transaction was " +
		"aborted, or if the previous producer is still running and gets fenced. So a worker that keeps " +
		"crashing before it sends anything causes no notice, and neither does Flink, which initialises " +
		"its ids at every checkpoint.",
	NoGeneration: "A transaction sends offsets without the group's generation, after it has written to a topic that " +
		"would store a duplicate. That is a topic without a deduplication window, or one whose records " +
		"have no message ids. The group's coordinator can tell that ids are missing only if its own node " +
		"has a replica of the topic. There is no notice if the transactional id ends in the input's topic " +
		"and partition, such as `billing-payments-3`, because the partition's next worker then fences " +
		"the former one. The check is sampled.",
	KeepsFailing: "For half a minute or more, a client has kept asking for a topic that does not exist, or has kept " +
		"getting an error that no retry can mend, such as a denial. Produce and logins are left out, " +
		"because they have lines of their own. So are sekali's commands and Kafka's tools.",
	TimedOut: "A transaction has exceeded its timeout. The notice names one of the transaction's topics. It may " +
		"be unable to name the client, for example after a change of coordinator.",
	Terminated: "Somebody ran `sekali txn terminate` or `sekali txn abort`, or did the same with Kafka's tools.",
	LocksExpire: "Three times, a queue's worker has let a lock expire before it finished the record, or has tried " +
		"to accept the record in a transaction after the lock had expired. Failures within one lock " +
		"duration count as one.",
}

func TestNoticesPage(t *testing.T) {
	var page strings.Builder
	page.WriteString(pageIntro)

	byTitle := func(a, b Kind) int { return strings.Compare(a.Wording().Title, b.Wording().Title) }
	for _, kind := range slices.SortedFunc(maps.Keys(wordings), byTitle) {
		w := kind.Wording()
		if causes[kind] == "" {
			t.Errorf("%s has no entry in causes", kind)
		}

		level := w.Level.String()
		if w.Unit == "" {
			level += ", logged only once"
		}
		fmt.Fprintf(&page, "\n## %s\n\n- **Level.** %s.\n- **Cause.** %s\n- **Advice.** %s\n",
			w.Title, level, causes[kind], w.Help)
	}

	const file = "../../../docs/reference/notices.md"
	if *update {
		if err := os.WriteFile(file, []byte(page.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if have, err := os.ReadFile(file); err != nil || string(have) != page.String() {
		t.Errorf("docs/reference/notices.md is out of date (%v); run: go test ./internal/health/notice -update", err)
	}
}
