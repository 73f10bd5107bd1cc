package queue

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"sekali"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
)

// sameRate is the least ratio that counts as no loss. The medians of two runs of one daemon differ by a few percent.
const sameRate = 0.95

// release compares unordered queues with those of the latest release. Both daemons get this tree's client.
func (b *bench) release(ctx context.Context, node *suite.Brokers) (err error) {
	build := exec.CommandContext(ctx, "packaging/released.sh")
	build.Stderr = os.Stderr
	path, err := build.Output()
	if err != nil {
		return fmt.Errorf("build the latest release: %w", err)
	}

	released, err := b.Start(ctx, 1, localcluster.Sekali(strings.TrimSpace(string(path)), promptAssignment...))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, released.Close()) }()

	var sites [2]site
	var writers [2]*sekali.Writer
	for i, n := range []*suite.Brokers{node, released} {
		if sites[i], err = connect(ctx, n); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, sites[i].Close()) }()

		writers[i], err = sites[i].Writer(ctx, "copier")
		err = errors.Join(err, sites[i].EnsureTopic(ctx, output, 1, nil), sites[i].put(ctx, keyedInputs, nil))
		if err != nil {
			return err
		}
	}

	accepting := func(atOnce int) func(int) (float64, error) {
		return func(side int) (float64, error) {
			return b.acceptRate(ctx, sites[side], rand.Text(), keyedInputs, atOnce)
		}
	}
	claiming := func(side int) (float64, error) { return b.copyRate(ctx, writers[side], taking(ctx, sites[side].DB)) }

	sides := [2]string{"this build", "the latest release"}
	return errors.Join(
		b.compare(fmt.Sprint("release: ", perTransaction, " records a take"), sides, sameRate, accepting(perTransaction)),
		b.compare("release: one record a take", sides, sameRate, accepting(1)),
		b.compare(fmt.Sprint("release: ", perTransaction, " records a transaction"), sides, sameRate, claiming))
}
