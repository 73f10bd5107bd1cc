package main

import (
	"fmt"
	"io"
	"slices"

	"sekali/internal/cluster/status"

	"github.com/dustin/go-humanize"
)

func copiedCell(bytes, left int64) string {
	return bytesCell(bytes-left) + " of " + bytesCell(bytes)
}

// movesSummary continues a line about the moves that are under way.
func movesSummary(s *status.Status) string {
	var bytes, left int64
	for _, m := range s.Moves {
		bytes += m.Bytes
		left += m.Left
	}

	text := ", " + copiedCell(bytes, left) + " copied"
	for _, n := range s.Nodes {
		awaited := slices.ContainsFunc(s.Moves, func(m status.Move) bool { return slices.Contains(m.Waiting, n.ID) })
		if awaited && n.State != status.Live {
			text += fmt.Sprintf(", node %d is %s", n.ID, cell(string(n.State)))
		}
	}
	return text
}

func (c *clusterStatusCmd) printMoves(w io.Writer, s *status.Status) error {
	if len(s.Moves) == 0 {
		return nil
	}
	fmt.Fprintf(w, "\n%s moving%s\n", counted(s.Partitions.Reassigning, "partition is", "partitions are"),
		movesSummary(s))

	var rows [][]string
	for _, m := range s.Moves {
		if c.All || len(rows) < statusRows {
			rows = append(rows, []string{cell(m.Topic), fmt.Sprint(m.Partition), nodesCell(m.From), nodesCell(m.To),
				nodesCell(m.Waiting), copiedCell(m.Bytes, m.Left)})
		}
	}
	err := printTable(w, []string{"TOPIC", "PARTITION", "FROM", "TO", "WAITING-FOR", "COPIED"}, rows)
	if more := len(s.Moves) - len(rows); more > 0 {
		fmt.Fprintf(w, "and %d more (--all)\n", more)
	}
	return err
}

func bytesCell(n int64) string { return humanize.IBytes(uint64(max(n, 0))) }

// printHeal leaves the moves that are under way to printMoves.
func (c *clusterStatusCmd) printHeal(w io.Writer, h *status.Heal) error {
	if h == nil {
		return nil
	}

	line := printable(h.String())
	if h.Left > 0 {
		line += ", " + bytesCell(h.Left) + " to copy"
	}
	fmt.Fprintf(w, "\n%s\n", line)

	var rows [][]string
	for _, s := range h.Steps {
		if s.State != "moving" {
			rows = append(rows, []string{cell(s.Topic), fmt.Sprint(s.Partition), nodesCell(s.From), nodesCell(s.To),
				bytesCell(s.Bytes), cell(s.State), orDash(printable(s.Reason))})
		}
	}
	return c.printFirst(w, []string{"TOPIC", "PARTITION", "FROM", "TO", "SIZE", "STATE", "REASON"}, rows)
}

func printLoads(w io.Writer, loads []status.Load) error {
	if len(loads) == 0 {
		return nil
	}
	var rows [][]string
	for _, l := range loads {
		rows = append(rows, []string{nodeCell(l.Node), bytesCell(l.Before), bytesCell(l.After)})
	}
	return printTable(w, []string{"NODE", "BEFORE", "AFTER"}, rows)
}
