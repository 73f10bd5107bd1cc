package unread

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"sekali/internal/clock"
)

const (
	warningsMax    = 200 // at a time; the others follow with the next poll
	rangesNamedMax = 10  // in one warning
)

// warningKind is the text of a warning, and the least time between two for one group.
type warningKind struct {
	message, help     string
	countKey, listKey string
	pause             time.Duration
}

const resetHelp = "where the group has not read since, and only there, use " +
	"sekali group reset-offsets with --topic TOPIC:PARTITION --to-earliest before its consumers start"

// Retention goes on deleting while a group stands still, so its losses are summed for an hour.
var lossWarnings = [...]*warningKind{
	deleted: lossWarning(time.Hour, "records were deleted before a group had read them",
		"recover from a backup those that it has not processed; "+resetHelp),
	expired: lossWarning(time.Hour, "a group's offsets have expired before it had read all records",
		"if the group is still needed, set these first offsets again with sekali group reset-offsets before its "+
			"consumers start; sekali.consumer.hold.enable=true on the group keeps its offsets"),
	maybeMarker: lossWarning(0,
		"the last offset that a group had not read is deleted; it was a transaction marker or a record",
		"if it was a record, recover it from a backup; "+resetHelp),
	leftTopic: lossWarning(time.Hour, "unread records were deleted in a topic to which no member of a group subscribes",
		"if the group is done with the topic, use sekali group delete-offsets with --topic; otherwise start its worker"),
	noCommit: lossWarning(time.Hour, "records were deleted that a group without any commit may not have read",
		"if its workers should have committed, recover those records from a backup; if they never commit, nothing is wrong"),
	unchecked: lossWarning(0,
		"a group may have lost records to an expiry or a deletion; the node stops before it could check",
		"if the group is still needed and sekali group describe shows no offset there, set these first offsets again "+
			"with sekali group reset-offsets before its consumers start; recover deleted records from a backup"),
}

func lossWarning(pause time.Duration, message, help string) *warningKind {
	return &warningKind{message: message, help: help, countKey: "offsets", listKey: "first_ranges", pause: pause}
}

// A consumer that finds its offset deleted may also skip the records that the topic still has. Its first commit does
// not tell, so they are named and not counted. The pause is short, because they are the next to expire.
var resumeWarning = &warningKind{
	message: "a group went on after its offset was deleted, and may have skipped records that still exist",
	help: "unless its consumers have auto.offset.reset=earliest, find what they lack between the log start and that " +
		"commit with sekali consume, before it expires; a reset would repeat all that they have read since",
	countKey: "partitions", listKey: "first_commits", pause: time.Minute,
}

var beyondWarning = &warningKind{
	message: "a group has committed an offset beyond the end of the log",
	help: "its consumers will skip records or read old ones again; stop them, and set the offset of the first " +
		"unprocessed record with sekali group reset-offsets",
	countKey: "commits", listKey: "first_commits", pause: time.Minute,
}

// warnings sums up what is to be logged, by group and kind.
type warnings struct {
	clk clock.Clock
	log *slog.Logger

	mu      sync.Mutex
	pending map[warningKey]pendingWarning
}

type warningKey struct {
	group string
	kind  *warningKind
}

type pendingWarning struct {
	count     int64
	list      []string
	notBefore time.Duration // monotonic
}

func (ws *warnings) add(key warningKey, count int64, item string) {
	ws.mu.Lock()
	defer ws.mu.Unlock()

	p := ws.pending[key]
	p.count += count
	if len(p.list) < rangesNamedMax {
		p.list = append(p.list, item)
	}
	ws.pending[key] = p
}

// write logs the warnings whose pause is over, or all. The log may block, so it does not hold the lock meanwhile.
func (ws *warnings) write(all bool) {
	for key, p := range ws.take(all) {
		k := key.kind
		ws.log.Warn(k.message, "group", fmt.Sprintf("%.300s", key.group), k.countKey, p.count,
			k.listKey, strings.Join(p.list, ","), "help", k.help)
	}
}

func (ws *warnings) take(all bool) map[warningKey]pendingWarning {
	now := ws.clk.Mono()
	ws.mu.Lock()
	defer ws.mu.Unlock()

	due := map[warningKey]pendingWarning{}
	for key, p := range ws.pending {
		switch {
		case !all && (now < p.notBefore || len(due) == warningsMax):
		case p.count == 0:
			delete(ws.pending, key)
		default:
			due[key] = p
			ws.pending[key] = pendingWarning{notBefore: now + key.kind.pause}
		}
	}
	return due
}
