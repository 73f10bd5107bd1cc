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
	bucket  string // where that keeps its files; empty: beside the nodes
	bytes   int64  // of a topic
	figures suite.Figures
	results []goal.Result
}

// Run measures the suite.
func Run(ctx context.Context, args []string) (met bool, err error) {
	b := &bench{Options: suite.Options{Rounds: 3, Turn: 5 * time.Second, Page: "bench/results/tier.md"}}
	b.Flags.StringVar(&b.server, "s3", "rclone", "the path of rclone or minio")
	b.Flags.StringVar(&b.bucket, "bucket", "", "where the S3 server keeps its files; default: in -dir")
	mib := b.Flags.Int64("mib", 1024, "of a topic, at least 64; cold reads take half")
	names := []string{"directory", "s3", "acks", "copies", "scale"}
	rows := []func(context.Context) error{b.directory, b.s3, b.acks, b.copies, b.scale}
	if err := b.Parse("tier [flags]", args, names...); err != nil {
		return false, err
	}
	if b.bytes = *mib << 20; *mib < 64 {
		return false, errors.New("-mib must be at least 64")
	}
	if err := b.measure(ctx, names, rows...); err != nil {
		return false, err
	}
	return b.publish("Tiering", "make bench-tier", fmt.Sprintf(method, filepath.Base(b.server), *mib, b.Turn))
}

// measure runs the chosen ones of the rows with these names.
func (b *bench) measure(ctx context.Context, names []string, rows ...func(context.Context) error) error {
	chosen, err := suite.Matcher(b.Rows)
	if err != nil {
		return err
	}
	for i, name := range names {
		if !chosen.MatchString(name) {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, rowLimit)
		err := rows[i](ctx)
		if cancel(); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	if len(b.results) == 0 {
		return suite.ErrNoRow
	}
	return nil
}

func (b *bench) publish(title, command, method string) (met bool, _ error) {
	met = !slices.ContainsFunc(b.results, func(r goal.Result) bool { return r.Verdict == goal.Missed })
	return met, b.Publish(title, func(w io.Writer) {
		goal.NewRun(command, b.Sekali, b.results).Table(w)
		fmt.Fprint(w, method, b.figures.Table([]string{tiered, baseline}))
	})
}

// judge holds the ratio of a figure's two sides against a bound.
func (b *bench) judge(row string, bound goal.Bound, what, unit, against string) {
	ratios := suite.Ratios(b.figures.Of(what, unit, tiered), b.figures.Of(what, unit, baseline))
	b.results = append(b.results, bound.Judge(row, what+", against "+against, ratios))
}

const method = `
The S3 server is %s. Topics have %d MiB, or half of that for cold reads, and a producer's turn lasts %v.
[The method](../README.md#tiering) names each baseline, and what limits the figures.

`
