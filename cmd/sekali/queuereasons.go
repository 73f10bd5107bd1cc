package main

import (
	"fmt"
	"slices"

	"sekali/internal/cli/advice"
	"sekali/internal/cli/render"
)

// longReasons are the workers' reasons that do not fit into the cells of a table, each of them once.
type longReasons []placedReason

// placedReason is a reason, with the first record that has it.
type placedReason struct{ record, text string }

// cell returns what the table shows of a record's reason, and keeps the reason if that is only a part.
func (r *longReasons) cell(topic string, partition int32, offset int64, reason string) string {
	line, whole := render.Summary(reason)
	if !whole && !slices.ContainsFunc(*r, func(kept placedReason) bool { return kept.text == reason }) {
		*r = append(*r, placedReason{fmt.Sprintf("%s-%d at offset %d", topic, partition, offset), reason})
	}
	return line
}

// print writes to standard error, so that standard output stays a table.
func (r *longReasons) print(io streams) {
	for _, reason := range *r {
		_, _ = fmt.Fprintf(advice.Verbatim(io.err), "The whole reason of %s:\n%s", // there is nowhere to report a failure
			render.Cell(reason.record), render.Passage(reason.text))
	}
}
