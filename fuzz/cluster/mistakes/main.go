package main

import (
	"context"
	"flag"
	"path/filepath"
	"runtime"

	"sekali/fuzz/internal/campaign"
)

var (
	ref   = flag.String("ref", "", "the commit whose daemon is tested; default: the working tree")
	built = flag.String("built", "", "the directory of an earlier run that kept its files, whose daemon is used again")
)

func main() {
	var rows []string
	for _, k := range kinds {
		for _, nodes := range k.nodes {
			rows = append(rows, row(k, nodes))
		}
	}
	var rules []alert
	campaign.Campaign[plan]{
		Name: "mistakes", Header: "mistake | nodes", Rows: rows, Parallel: min(4*runtime.NumCPU(), 24), Plan: newPlan,
		Prepare: func(ctx context.Context, home string) (_ string, err error) {
			if *built != "" {
				home, err = filepath.Abs(*built)
			} else {
				err = build(ctx, *ref, home)
			}
			if err == nil {
				rules, err = readAlerts(filepath.Join(home, alertsFile))
			}
			return filepath.Join(home, daemonFile), err
		},
		Steps: func(r *campaign.Round, p plan) []campaign.Step { return newRound(r, p, rules).steps() },
	}.Main()
}
