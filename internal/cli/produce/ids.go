package produce

import (
	"cmp"
	"fmt"
	"slices"

	"sekali/batch"
	"sekali/internal/base/shell"
	"sekali/internal/cli/recordio"
	"sekali/internal/front/fronttag"
	"sekali/internal/storage/idmap"
)

const idHeaderDefault = "message-id"

// idHeader returns the header in which the topic expects message ids. A topic that would ignore them is an error: the
// user counts on being able to send the input again.
func (p *producer) idHeader() (string, error) {
	switch l := &p.limits; {
	case p.leaders == nil:
		return "", fmt.Errorf("no such topic, and --id-from-key needs one with message ids; check the name with "+
			"`sekali topic list`, or for a new topic run: %s", shell.Command("sekali topic create", p.Topic, "--dedup 1h"))
	case !l.known:
		p.Notice("the settings of " + p.Topic + " cannot be read: the keys go into the header " + idHeaderDefault +
			", and duplicates are dropped only if the topic expects its message ids there")
	case !l.dedups:
		return "", fmt.Errorf("the topic has no message ids, so --id-from-key would not keep duplicates out; "+
			"what it has stored without an id can never be recognised, but for new records run: %s",
			shell.Command("sekali topic alter", p.Topic, "--dedup 1h"))
	}
	return cmp.Or(p.limits.idHeader, idHeaderDefault), nil
}

// warnOfNoID names the first record of a run that has no message id, if the topic drops repeats by their ids.
func (p *producer) warnOfNoID(round []recordio.Record) {
	if !p.limits.dedups || p.warnedOfNoID {
		return
	}

	header := cmp.Or(p.limits.idHeader, idHeaderDefault)
	isID := func(h batch.Header) bool { return h.Key == header }
	i := slices.IndexFunc(round, func(r recordio.Record) bool { return !slices.ContainsFunc(r.Headers, isID) })
	if i < 0 {
		return
	}

	p.warnedOfNoID = true
	p.Notice(fmt.Sprintf("warning: line %d has no message id, so the topic cannot recognise its repeat; if no two "+
		"records have the same key, add --id-from-key", round[i].Line))
}

// asksForDrops reports whether a batch gets the tag that makes the broker list its duplicates. With that tag the broker
// also trusts the sender to place keyless records by their idmap.RequestHeader, which this producer does not.
func (p *producer) asksForDrops(o *outgoing) bool {
	if p.limits.known && !p.limits.dedups {
		return false
	}
	for _, r := range o.records {
		for _, h := range r.Headers {
			if len(r.Key) == 0 && string(h.Key) == idmap.RequestHeader {
				return false
			}
		}
	}
	return true
}

// noteDrops divides the records that the broker has dropped from a batch into duplicates and conflicts.
func (o *outgoing) noteDrops(drops []fronttag.Drop) {
	o.conflicts = nil
	for _, d := range drops {
		if d.Conflict && d.Index >= 0 && int(d.Index) < len(o.records) {
			o.conflicts = append(o.conflicts, o.records[d.Index].Line)
		}
	}
	o.dropped = len(drops) - len(o.conflicts)
}

// countDuplicates accounts for a stored batch.
func (p *producer) countDuplicates(o *outgoing) {
	for _, line := range o.conflicts {
		p.result.Conflicts++
		p.result.FirstConflict = min(cmp.Or(p.result.FirstConflict, line), line)
	}

	switch {
	case p.Acks == 0: // there is no response to tell
	case p.limits.dedups && (o.unlisted || !p.asksForDrops(o)): // any of them may have been dropped
		p.result.Doubtful += len(o.records)
	default:
		p.result.Duplicates += o.dropped
	}
}
