package produce

import (
	"fmt"
	"slices"
	"strings"

	"sekali/internal/cli/recordio"
)

// Outcome is how a transaction ended.
type Outcome int

// A run without a transaction has the outcome 0.
const (
	Committed Outcome = iota + 1
	Aborted
	Undecided // the commit was not confirmed
	Taken     // the producer was fenced, and the transaction may have been prepared, so that another program decides it
	Abandoned // the abort was not confirmed
)

// Span is the lines From to To, both included.
type Span struct{ From, To int64 }

// Result says what became of each line. Lines before Next are stored unless they are in Missing or Unknown; lines from
// Next on are not. In a transaction, Transaction decides for all of them.
type Result struct {
	Records, Bytes int64 // acknowledged; Bytes counts keys and values
	Duplicates     int   // of Records, dropped for their message ids as repeats
	Conflicts      int   // of Records, dropped for their message ids although their originals differ
	FirstConflict  int64 // the line of the first of those
	Doubtful       int   // of Records, those that may be duplicates as well
	Next           int64
	Missing        []Span // not stored
	Unknown        []Span // sent, and neither acknowledged nor rejected
	Transaction    Outcome

	partitions map[int32]bool
	filters    []string // shell commands that the input needs before its lines can be counted
}

// Partitions is the number of partitions that got a record.
func (r *Result) Partitions() int { return len(r.partitions) }

// add accounts for a round. Consecutive lines with the same fate share a span. Next moves behind the last line that is
// stored or may be.
func (r *Result) add(round []recordio.Record, failed map[int32]*failure) {
	var last *[]Span // the list that the previous record went to
	next, partition := r.Next, int32(-1)
	for i := range round {
		rec := &round[i]
		f := failed[rec.Partition]
		if f == nil || rec.Line < f.from {
			r.Records++
			r.Bytes += int64(len(rec.Key) + len(rec.Value))
			if rec.Partition != partition {
				partition = rec.Partition
				r.partitions[rec.Partition] = true
			}
			next = rec.Line + 1
			last = nil
			continue
		}

		list := &r.Missing
		if rec.Line <= f.unknownTo {
			list = &r.Unknown
			next = rec.Line + 1
		}
		if list == last {
			(*list)[len(*list)-1].To = rec.Line
		} else {
			*list = append(*list, Span{rec.Line, rec.Line})
			last = list
		}
	}

	if last == &r.Missing { // covered by Next
		r.Missing = r.Missing[:len(r.Missing)-1]
	}
	r.Next = next
}

// Report says, for a run that failed, which lines are stored and how to go on without duplicates. stored is the word
// for what an acknowledgement means.
func (r *Result) Report(stored string) string {
	switch {
	case r.Transaction == Undecided:
		return "outcome unknown: either all lines are committed or none is"
	case r.Transaction == Taken:
		return "outcome unknown: another program may have prepared the transaction, and then decides whether the lines " +
			"sent so far are committed; see `sekali txn list --prepared`, and read the topic before sending them again"
	case r.Transaction == Abandoned:
		return "the abort was not confirmed: unless another program has prepared the transaction, no line is " +
			"committed, and the broker aborts it after --transaction-timeout"
	case r.Transaction == Aborted:
		return "the transaction is aborted: no line is committed"
	case r.Next == 1:
		return "no line is " + stored
	case len(r.Missing)+len(r.Unknown) == 0:
		return fmt.Sprintf("%s %s, no later line is; to resume: %s",
			linesAre([]Span{{1, r.Next - 1}}), stored, r.pipeline(fmt.Sprintf("tail -n +%d", r.Next)))
	}

	var parts []string
	if len(r.Unknown) > 0 {
		parts = append(parts, "outcome unknown: "+linesAre(r.Unknown)+" sent but not acknowledged, and may be stored "+
			"in whole, in part or not at all",
			"settle that first: once the broker works again, read the end of the topic (sekali consume TOPIC -e) and "+
				"send the lines that it lacks; if it has none of them: "+r.pipeline("sed -n '"+sedScript(r.Unknown)+"'"))
	}
	if len(r.Missing) > 0 {
		parts = append(parts, linesAre(r.Missing)+" not "+stored)
	}
	if r.Records > 0 {
		parts = append(parts, fmt.Sprintf("all other lines before line %d are %s", r.Next, stored))
	}

	advice := "to send all that are not"
	if len(r.Unknown) > 0 {
		advice = "this sends the rest, and leaves out the lines whose outcome is unknown"
	}
	rest := r.pipeline(fmt.Sprintf("sed -n '%s%d,$p'", sedScript(r.Missing), r.Next))
	parts = append(parts, fmt.Sprintf("no line from %d on is %s; %s: %s", r.Next, stored, advice, rest))
	return strings.Join(parts, "\n")
}

// sedScript makes sed -n print these lines.
func sedScript(spans []Span) string {
	var script strings.Builder
	for _, s := range spans {
		script.WriteString(s.text(",") + "p;")
	}
	return script.String()
}

// pipeline is the shell command that produces the lines which selection picks.
func (r *Result) pipeline(selection string) string {
	commands := slices.Concat(r.filters, []string{selection, "sekali produce ..."})
	commands[0] += " INPUT"
	return strings.Join(commands, " | ")
}

func (s Span) text(between string) string {
	if s.From == s.To {
		return fmt.Sprint(s.From)
	}
	return fmt.Sprintf("%d%s%d", s.From, between, s.To)
}

func linesAre(spans []Span) string {
	if len(spans) == 1 && spans[0].From == spans[0].To {
		return fmt.Sprintf("line %d is", spans[0].From)
	}
	words := make([]string, len(spans))
	for i, s := range spans {
		words[i] = s.text("-")
	}
	return "lines " + strings.Join(words, ", ") + " are"
}
