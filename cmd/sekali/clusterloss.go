package main

import (
	"cmp"
	"errors"
	"fmt"

	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
)

type clusterAcceptLossCmd struct {
	clientFlags
	Partition string `arg:"" optional:"" name:"partition" help:"Skip records only in this partition, such as orders-0."`
	Execute   bool   `name:"execute" help:"Skip the records, which are then lost. Without it nothing changes."`
}

// Run returns when the decision is stored. Each replica then skips the ranges by itself.
func (c *clusterAcceptLossCmd) Run(io streams) error {
	ctx, stop := interruptible()
	defer stop()

	addrs, err := otherNodes(ctx, c.clientFlags, cluster.NoNode)
	if err != nil {
		return err
	}
	out, err := sendChange(ctx, c.clientFlags, addrs[0],
		status.Change{Action: status.SkipLost, Partition: c.Partition, AcceptLoss: c.Execute})
	if err != nil {
		return err
	}

	verb, kept := "would give up", 0
	if c.Execute {
		verb = "gave up"
	}
	for _, l := range out.Losses {
		if l.Kept != "" {
			kept++
			fmt.Fprintf(io.out, "%s: offsets %d to %d stay: %s\n", l.Partition, l.First, l.Last, l.Kept)
		} else {
			size := ""
			if l.Bytes > 0 {
				size = fmt.Sprintf(" (%d bytes)", l.Bytes)
			}
			fmt.Fprintf(io.out, "%s: %s offsets %d to %d%s\n", l.Partition, verb, l.First, l.Last, size)
		}
	}

	switch {
	case !out.Done:
		return errors.New(cmp.Or(out.Rejected, out.Stalled))
	case len(out.Losses) == 0 && c.Partition != "":
		return fmt.Errorf("no records of %q are listed as lost; see sekali cluster status", c.Partition)
	case len(out.Losses) == 0:
		fmt.Fprintln(io.out, "no records are listed as lost")
	case c.Execute && kept > 0:
		return errors.New("some ranges cannot be given up")
	case !c.Execute && kept < len(out.Losses):
		fmt.Fprintln(io.out, "Nothing was changed. With --execute every replica skips these offsets for good, and keeps "+
			"the damaged bytes in a .cut file. A committed transaction stays committed without the skipped records, and a "+
			"group whose commit is skipped in __consumer_offsets resumes from an earlier one. A share group may then "+
			"deliver finished records again, even all of a partition: stop its workers first.")
	}
	return nil
}
