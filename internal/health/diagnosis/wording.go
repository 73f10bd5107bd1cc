package diagnosis

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"sekali/internal/base/shell"
)

// wording has nothing that a client chose. Its commands and settings are in backticks.
type wording struct{ title, next string }

const setAside = "If the worker always fails at this record, mend the worker. As a last resort, set the record " +
	"aside, which skips it: see \"The ledger stands still\" in the manual."

// forgetsOffsets follows each command that deletes offsets.
const forgetsOffsets = "; a worker that starts after that repeats or skips records."

// setOffset comes before any advice to start a worker, since most clients begin at the end where they have no offset.
const setOffset = "The group has no offset in this partition, so a worker with `auto.offset.reset=latest` skips the " +
	"waiting records. Unless yours have `earliest`, first stop them and give the group the offset above, with " +
	"`sekali group reset-offsets GROUP --topic TOPIC:PARTITION --to-offset OFFSET --execute`. "

// setOtherOffsets is setOffset for the partitions in which the group does not stand still.
const setOtherOffsets = "Other partitions have records but no offset of the group, so a worker with " +
	"`auto.offset.reset=latest` skips those records. Unless yours have `earliest`, or are meant to skip them, first " +
	"stop them. In each partition without an offset, set it to the first record that the group should process, with " +
	"`sekali group reset-offsets GROUP --topic TOPIC:PARTITION --to-offset OFFSET --execute`. "

// setLogStart is setOffset for the partitions in which the group's offset is out of range.
const setLogStart = "Records were deleted before the group had read them, so a worker with " +
	"`auto.offset.reset=latest` also skips those that remain. Unless yours have `earliest`, first stop them. In each " +
	"partition with a loss that the group has not read since, and only there, run " +
	"`sekali group reset-offsets GROUP --topic TOPIC:PARTITION --to-earliest --execute`. "

var wordings = map[Cause]wording{
	Rejected: {"A node rejects its worker",
		"Remove the cause of that error, and start the worker if it has stopped. `sekali cluster status` shows a full " +
			"disk and missing replicas, `sekali acl list` the worker's rights, and `sekali topic describe TOPIC` a topic's " +
			"settings. If a topic is unknown or denied, check its name. If a login fails, check the user and " +
			"the password."},
	Throttled: {"A quota holds its worker back",
		"Raise that quota, or let the worker use less of it. `sekali quota list` shows the quotas. A worker that was " +
			"told to wait long may need a restart."},
	OpenTransaction: {"An open transaction holds the group up",
		"Let its producer finish, or wait for its timeout. `sekali txn terminate ID` shows what an abort would do. " +
			"If no id is named, try `sekali txn list` and `sekali txn find-hanging`."},
	Timeouts: {"Its transactions keep timing out",
		"Do less in one transaction, or raise the worker's `transaction.timeout.ms`. " + setAside},
	Restarts: {"Its workers restart again and again",
		"Read the workers' logs. If they fence each other, give each its own `transactional.id`. " + setAside},
	Rebalance: {"The group waits for a rebalance",
		"Find out why that member does not respond: it may be dead, or busy for longer than it should. The group goes " +
			"on without it after its `session.timeout.ms` or `max.poll.interval.ms`."},
	NoMember: {"No member has the partition",
		"Start the worker for this topic. If the partition is new, restart a worker, or wait for its " +
			"`metadata.max.age.ms`. Only if the group is done with the topic for good, use " +
			"`sekali group delete-offsets`" + forgetsOffsets},
	NoWorker: {"No worker runs",
		"Start a worker. If you have, read its log. Only if the group is never needed again, use " +
			"`sekali group delete`" + forgetsOffsets},
	NoProgress: {"A worker runs, but makes no progress",
		"Read that worker's log, and check what it calls. If that shows nothing, restart the worker. " + setAside},
	Failures: {"Its jobs keep failing",
		"Read the workers' logs, and check what the jobs call and where they write. " +
			"`sekali queue redrive QUEUE --delayed` lists the jobs with their errors."},
	NoOffset: {"The group has no offset there",
		"If the group should have committed there, read its worker's log. If it begins at the end of the log, or " +
			"never commits, nothing is wrong. With `sekali.consumer.hold.enable=true` such records count as waiting."},
	BeyondEnd: {"Its offset is beyond the end of the log",
		"Stop its workers, and set the offset of the first record that they have not processed, with " +
			"`sekali group reset-offsets GROUP --topic TOPIC:PARTITION --to-offset OFFSET --execute`."},
	Unknown: {"The cause is unknown", "Ask again. If the cause stays unknown, see `sekali cluster status`."},
}

// Title is a heading for the cause. It is empty for a cause of a later release.
func (c Cause) Title() string { return wordings[c].title }

// Next says what to do. Its commands and settings are in backticks.
func (d *Diagnosis) Next() string {
	var first string
	if d.Implied && !d.Unproven {
		first = setOffset
	}
	if d.ImpliedElsewhere && !d.Unproven {
		first += setOtherOffsets
	}
	if d.Overtaken {
		first += setLogStart
	}

	next := first + d.remedy()
	if d.OfAnother {
		next += " But if the program named last is its worker, see to that first."
	}
	if d.Txn.ID != "" {
		next = strings.ReplaceAll(next, "sekali txn terminate ID", shell.Command("sekali txn terminate", d.Txn.ID))
	}
	return next
}

func (d *Diagnosis) remedy() string {
	if d.Txn.Prepared {
		return "Start the program that has prepared it. If that is gone for good, `sekali txn terminate ID` ends it " +
			"as its database has decided."
	}
	if d.Txn.Decided {
		return "It ends once all its partitions are available: see `sekali cluster status`."
	}
	if d.isJammed() {
		return unjam
	}
	if next := queueSteps[d.Cause]; d.Queue && next != "" {
		return next
	}
	return wordings[d.Cause].next
}

// Text says where the group stands, and names who is involved. Names that clients chose are quoted as in Go.
func (d *Diagnosis) Text() string {
	place := fmt.Sprintf("%s-%d", d.Topic, d.Number)
	stall := fmt.Sprintf("The group stands at offset %d of %s.", d.Offset, place)
	if d.Unproven {
		stall = fmt.Sprintf("It is unknown whether the records from offset %d of %s wait.", d.Offset, place)
	} else if d.Queue {
		stall = fmt.Sprintf("The queue stands at offset %d of %s.", d.Offset, place)
	}

	if d.OfAnother { // what is certain comes first
		return stall + after(" ", d.reason()) + after(" ", d.rejection())
	}
	return stall + after(" ", d.rejection()) + after(" ", d.reason())
}

func (d *Diagnosis) reason() string {
	if reason := d.queueReason(); reason != "" {
		return reason
	}

	switch d.Cause {
	case OpenTransaction:
		if d.Blocked {
			return fmt.Sprintf("A transaction%s blocks the partition.%s", d.Txn.names(), d.Txn.end())
		}
		return fmt.Sprintf("A transaction%s holds the group's offset.%s", d.Txn.names(), d.Txn.end())
	case Timeouts:
		return fmt.Sprintf("%d transactions have timed out%s%s.", d.Aborts, d.Txn.names(), after("; ", escaped(d.Detail)))
	case Restarts:
		return fmt.Sprintf("Workers keep starting%s%s.%s", after(" as ", d.clients()), d.Txn.names(),
			after(" Each new worker takes that id over. It was last ", escaped(d.Detail), "."))
	case Rebalance:
		return fmt.Sprintf("A rebalance is under way%s.", after(", and awaits ", d.clients()))
	case NoMember:
		return "It has members, but none is assigned this partition."
	case NoWorker:
		if d.CommitAgo < 0 {
			return "It has no member, and has never committed."
		}
		return fmt.Sprintf("It has no member, and last committed %v ago.", seconds(d.CommitAgo))
	case NoProgress:
		return fmt.Sprintf("Its worker%s has not committed past that for at least %v.", after(", ", d.clients(), ","),
			seconds(d.For))
	case NoOffset:
		return "The group has committed nothing in this partition."
	case BeyondEnd:
		return "The log ends before that, so a worker skips new records or reads old ones again."
	case Unknown:
		return "Its coordinator is still finding out, or a node has not responded in time."
	}
	return ""
}

// String is empty for an unknown client.
func (c Client) String() string {
	switch {
	case c == Client{}:
		return ""
	case c.Host == "":
		return fmt.Sprintf("the client %.256q", c.ID)
	}
	return fmt.Sprintf("the client %.256q at %s", c.ID, c.Host)
}

// String names a worker that is no member.
func (s Sighting) String() string {
	return fmt.Sprintf("%sseen %v ago", after("", s.Client.String(), ", "), seconds(s.Ago))
}

func (d *Diagnosis) clients() string {
	names := make([]string, len(d.Clients))
	for i, c := range d.Clients {
		names[i] = c.String()
	}
	return strings.Join(names, " and ")
}

// escaped is for a text that may have a client's name in it.
func escaped(text string) string {
	quoted := strconv.Quote(text)
	return quoted[1 : len(quoted)-1]
}

func (t Txn) names() string {
	if t.ID == "" {
		return ""
	}
	return fmt.Sprintf(" (transactional id %.256q%s)", t.ID, after(", of ", t.Client.String()))
}

func (t Txn) end() string {
	switch {
	case t.ID == "":
		return " Its id is not known now, or your ACLs hide it."
	case t.Prepared:
		return " It is prepared, so no timeout ends it."
	case t.Decided:
		return " It is decided, and its markers are being written."
	}
	return fmt.Sprintf(" It has been open for %v, and times out in %v.", seconds(t.Age), seconds(t.Timeout-t.Age))
}

// after returns text between a prefix and any suffix, or nothing if text is empty.
func after(prefix, text string, suffix ...string) string {
	if text == "" {
		return ""
	}
	return prefix + text + strings.Join(suffix, "")
}

func seconds(d time.Duration) time.Duration { return max(d, 0).Round(time.Second) }
