package main

import (
	"context"
	"flag"
	"os/exec"
	"runtime"

	"sekali/fuzz/internal/campaign"
)

var binary = flag.String("sekali", "./sekali", "the daemon")

func main() {
	var rows []string
	for _, k := range kinds {
		rows = append(rows, k.row())
	}
	plans := allPlans()
	campaign.Campaign[plan]{
		Name: "single-faults", Header: "part | fault", Rows: rows, Parallel: min(2*runtime.NumCPU()+1, 16),
		LastSeed: uint64(len(plans)), Plan: func(seed uint64) plan { return plans[seed-1] }, Steps: steps,
		Prepare: func(context.Context, string) (string, error) { return exec.LookPath(*binary) },
	}.Main()
}
