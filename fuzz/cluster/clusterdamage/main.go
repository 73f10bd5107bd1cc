package main

import (
	"context"
	"flag"
	"os/exec"
	"runtime"

	"sekali/fuzz/internal/campaign"
)

var (
	binary = flag.String("sekali", "./sekali", "the daemon")
	tiered = flag.Bool("tier", false, "tier every topic to a directory that the nodes share")
	recent = flag.Bool("recent", false, "kill all nodes, and damage another of each partition's latest batches on each")
)

func main() {
	var rows []string
	for _, t := range targets {
		for _, h := range harms {
			rows = append(rows, row(t, h))
		}
	}
	campaign.Campaign[plan]{
		Name: "cluster-damage", Header: "file | harm", Rows: rows, Parallel: min(3*runtime.NumCPU(), 16),
		Plan: newPlan, Steps: steps,
		Prepare: func(context.Context, string) (string, error) { return exec.LookPath(*binary) },
	}.Main()
}

func row(t target, h harm) string { return t.name + " | " + string(h) }
