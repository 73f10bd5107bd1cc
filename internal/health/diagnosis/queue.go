package diagnosis

import (
	"fmt"
	"strings"
)

// A queue has the causes of a group. This file has the wordings that differ, since a queue commits no offsets.

var queueSteps = map[Cause]string{
	Timeouts: "Do less in one transaction, or raise the worker's `transaction.timeout.ms`.",
	NoWorker: "Start a worker. If you have, read its log: a node cannot tell that a failed login, or a request for an " +
		"unknown topic, came from a worker of this queue.",
	NoProgress: "If the jobs take that long, nothing is wrong, and more workers shorten the wait. Otherwise read the " +
		"workers' logs, and check what they call.",
	Unknown: "Ask again. If the cause stays unknown, `sekali queue redrive QUEUE --delayed` lists any failed jobs with " +
		"their errors. If there are none, see `sekali cluster status`.",
}

const unjam = "More workers do not help. `sekali queue describe` names the waiting keys: let the first record of " +
	"each succeed, or dismiss it."

// isJammed reports whether the look-ahead explains the stall, and not the workers.
func (d *Diagnosis) isJammed() bool {
	return d.Jammed && (d.Cause == NoWorker || d.Cause == NoProgress)
}

// queueReason is empty if the reason of a group fits.
func (d *Diagnosis) queueReason() string {
	switch {
	case d.isJammed():
		return "So many records wait behind their keys that it reads no further, and no worker can get a later one."
	case d.Queue && d.Cause == NoWorker:
		return "It has no worker."
	case d.Cause == Failures:
		return fmt.Sprintf("It keeps delivering jobs, but has finished none for at least %v.", seconds(d.For))
	case d.Queue && d.Cause == NoProgress:
		return fmt.Sprintf("No record of the partition has been finished for at least %v.", seconds(d.For))
	case d.MayFail && d.Cause == Unknown:
		return "Failed jobs wait for a retry, and the coordinator is too new to know whether they keep failing."
	}
	return ""
}

// Title is a heading for the cause, which calls a queue a queue.
func (d *Diagnosis) Title() string {
	if d.Queue {
		return strings.ReplaceAll(d.Cause.Title(), "group", "queue")
	}
	return d.Cause.Title()
}
