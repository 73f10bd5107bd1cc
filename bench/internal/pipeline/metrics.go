package pipeline

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"sekali/bench/internal/suite"
)

// change is a column that has the growth of a metric during a second.
type change struct {
	column, metric string
	scale          float64
}

var changes = []change{
	{"CPU, ms", "process_cpu_seconds_total", 1000},
	{"garbage collections", "go_gc_duration_seconds_count", 1},
	{"their pauses, ms", "go_gc_duration_seconds_sum", 1000},
	{"flushes of logs", "sekali_fsync_seconds_count", 1},
	{"time in those flushes, ms", "sekali_fsync_seconds_sum", 1000},
	{"commits", "sekali_transaction_commit_seconds_count", 1},
	{"time in commits, ms", "sekali_transaction_commit_seconds_sum", 1000},
	{"checkpoints of the ring", "sekali_wal_checkpoints_total", 1},
	{"rounds with a full ring", "sekali_wal_full_total", 1},
	{"segments rolled", "sekali_segments_rolled_total", 1},
	{"growth of logs, MB", "sekali_log_bytes", 1e-6},
	{"compaction, MB", "sekali_compaction_written_bytes_total", 1e-6},
	{"growth of ids", "sekali_dedup_ids", 1},
	{"growth of runs of ids", "sekali_dedup_runs", 1},
	{"growth of runs, MB", "sekali_dedup_run_bytes", 1e-6},
	{"pages of runs read", "sekali_dedup_page_reads_total", 1},
	{"changes of the ISR", "sekali_cluster_isr_changes_total", 1},
}

// These columns have the value of the node where it is highest.
const (
	scrapeColumn     = "nodes: slowest scrape, ms"
	rememberedColumn = "nodes: ids remembered"
	deletedColumn    = "nodes: offsets of payments deleted"
)

func (c change) ofAllNodes() string { return "nodes: " + c.column }

// scrape is the text of a node's metrics.
type scrape string

// sums returns each metric's sum over the series whose labels contain a text.
func (s scrape) sums(labelled string) map[string]float64 {
	sums := map[string]float64{}
	for line := range strings.Lines(string(s)) {
		blank := strings.LastIndexByte(line, ' ')
		if blank < 0 || line[0] == '#' {
			continue
		}

		name, labels, _ := strings.Cut(line[:blank], "{")
		value, err := strconv.ParseFloat(strings.TrimSpace(line[blank:]), 64)
		if err == nil && strings.Contains(labels, labelled) {
			sums[name] += value
		}
	}
	return sums
}

// scrapeNode reads a node's metrics at the end of each second, until ctx ends. A node that is down leaves a gap.
func (w *watch) scrapeNode(ctx context.Context, id int32) {
	const started = "process_start_time_seconds"
	var before map[string]float64

	eachSecond(ctx, func(second int64) {
		began := time.Now()
		page, err := suite.FromAdmin(ctx, w.adminAddrs[id-1], "/metrics")
		if err != nil {
			before = nil
			return
		}
		w.put(second, scrapeColumn, time.Since(began).Seconds()*1000, math.Max)

		ofPayments := scrape(page).sums(`topic="` + w.payments + `"`)
		for column, metric := range map[string]string{
			rememberedColumn: "sekali_dedup_ids", deletedColumn: "sekali_log_start_offset",
		} {
			if value, known := ofPayments[metric]; known {
				w.put(second, column, value, math.Max)
			}
		}

		now := scrape(page).sums("")
		for _, c := range changes {
			if value, known := now[c.metric]; known && before[started] == now[started] {
				growth := (value - before[c.metric]) * c.scale
				w.put(second, c.ofAllNodes(), growth, sum)
				w.put(second, fmt.Sprintf("node %d: %s", id, c.column), growth, sum)
			}
		}
		before = now
	})
}
