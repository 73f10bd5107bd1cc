package main

import (
	"context"
	"errors"
	"fmt"

	"sekali/internal/cli/consume"
	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
	"sekali/internal/share"
)

// queuePausing is what pause and resume have in common.
type queuePausing struct {
	clientFlags
	changeReport
	Names []string `arg:"" name:"queue"`
}

type (
	queuePauseCmd  struct{ queuePausing }
	queueResumeCmd struct{ queuePausing }
)

// Run pauses each queue, and says what its workers still have.
func (c *queuePauseCmd) Run(io streams) error {
	return c.each(io, func(ctx context.Context, as front.Caller, name string) error {
		if _, err := queueadmin.SetPaused(ctx, as, name, true); err != nil {
			return err
		}

		q, err := queueadmin.Describe(ctx, as, name, 0)
		if err != nil {
			return err
		}
		c.report(io, name, "paused", "paused %s; its workers still have %s\n", cell(name),
			counted(int(q.Locked+q.Claimed), "record", "records"))

		if q.Settings[share.HoldSetting] != "true" {
			fmt.Fprintf(io.err, "warning: retention does not wait for %s, so its records can expire during the pause; "+
				"to prevent that, set %s=true with sekali group alter\n", cell(name), share.HoldSetting)
		}
		return nil
	})
}

// Run resumes each queue.
func (c *queueResumeCmd) Run(io streams) error {
	return c.each(io, func(ctx context.Context, as front.Caller, name string) error {
		changed, err := queueadmin.SetPaused(ctx, as, name, false)
		switch {
		case err != nil:
			return err
		case changed:
			c.report(io, name, "resumed", "resumed %s\n", cell(name))
		default:
			c.report(io, name, "unchanged", "%s is not paused\n", cell(name))
		}
		return nil
	})
}

func (c *queuePausing) each(io streams, change func(context.Context, front.Caller, string) error) (err error) {
	defer c.finish(io, &err)

	return c.withCaller(func(ctx context.Context, as front.Caller) (failed error) {
		for _, name := range c.Names {
			failed = errors.Join(failed, consume.Unnamed(change(ctx, as, name)))
		}
		return failed
	})
}
