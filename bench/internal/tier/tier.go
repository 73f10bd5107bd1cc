// Package tier measures tiering: cold reads, its cost to producers, and what it saves a new replica and a restore.
package tier

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

// The columns of the table. Each row says what its baseline is.
const tiered, baseline = "sekali, tiered", "baseline"

// rowLimit ends a row that is stuck.
const rowLimit = 15 * time.Minute

type bench struct {
	suite.Options
	server  string // the path of rclone or minio
	bytes   int64  // of a topic
	figures suite.Figures
	results []goal.Result
}

// Run measures the suite.
func Run(ctx context.Context, args []string) (met bool, err error) {
	b := &bench{Options: suite.Options{Rounds: 3, Turn: 5 * time.Second, Page: "bench/results/tier.md"}}
	b.Flags.StringVar(&b.server, "s3", "rclone", "the path of rclone or minio")
	mib := b.Flags.Int64("mib", 1024, "of a topic; at least 64")
	names := []string{"directory", "s3", "acks", "copies", "scale"}
	rows := []func(context.Context) error{b.directory, b.s3, b.acks, b.copies, b.scale}
	if err := b.Parse("tier [flags]", args, names...); err != nil {
		return false, err
	}
	if b.bytes = *mib << 20; *mib < 64 {
		return false, errors.New("-mib must be at least 64")
	}
	chosen, err := suite.Matcher(b.Rows)
	if err != nil {
		return false, err
	}
	for i, name := range names {
		if !chosen.MatchString(name) {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, rowLimit)
		err := rows[i](ctx)
		if cancel(); err != nil {
			return false, fmt.Errorf("%s: %w", name, err)
		}
	}
	if len(b.results) == 0 {
		return false, suite.ErrNoRow
	}
	met = !slices.ContainsFunc(b.results, func(r goal.Result) bool { return r.Verdict == goal.Missed })
	return met, b.Publish("Tiering", func(w io.Writer) {
		goal.NewRun("make bench-tier", b.Sekali, b.results).Table(w)
		fmt.Fprintf(w, method, filepath.Base(b.server), *mib, b.Turn, b.figures.Table([]string{tiered, baseline}))
	})
}

// judge holds the ratio of a figure's two sides against a bound.
func (b *bench) judge(row string, bound goal.Bound, what, unit, against string) {
	ratios := suite.Ratios(b.figures.Of(what, unit, tiered), b.figures.Of(what, unit, baseline))
	b.results = append(b.results, bound.Judge(row, what+", against "+against, ratios))
}

const method = `
Brokers, franz-go clients and the S3 server (%s) share one machine and one disk, so the server's work competes with
the broker's. A topic has %d MiB in records of 1 KiB. A read is cold in that sekali has just started; the
bucket's files may be in the page cache for both sides.

- **Directory.** The baseline is Apache Kafka 4.4.0 with LocalTieredStorage, which is a test fixture and not tuned for
  speed. Kafka reads each topic once beforehand and is not restarted.
- **S3.** The baseline downloads the same objects with three ranged GETs of 4 MiB at a time, and decodes nothing.
  A relay adds the delay to each request.
- **Acks.** One producer sends 50 MB/s for %v to a single node with segments of 16 MiB. A record's time counts from when
  it was due to be sent.
- **Copies.** The local retention is 5 %% of the topic. A new replica counts from the reassignment until it is in
  sync, and a restore from S3 until its node serves. The baseline has tiering off. Moves are not throttled.
- **Scale.** The baseline has a tenth of the data, in segments of 1 MiB. Memory is the peak of the node's anonymous
  pages while a consumer reads everything through a cache of 64 MiB.

%s`
