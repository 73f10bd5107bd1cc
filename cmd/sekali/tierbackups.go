package main

import (
	"fmt"

	"sekali/internal/tier/tierbackup"
)

// tierBackupsCmd lists the backups in a bucket. It needs no daemon.
type tierBackupsCmd struct {
	URL    string      `arg:"" optional:"" name:"url" help:"The bucket, or a directory; by default sekali.tier.url."`
	JSON   bool        `name:"json" help:"JSON instead of a table."`
	Bucket bucketFlags `embed:""`
}

// Run prints those that were taken by hand, and then the tier's, oldest first.
func (c *tierBackupsCmd) Run(s streams) error {
	ctx, stop := interruptible()
	defer stop()
	from, err := c.Bucket.findExisting(c.URL)
	if err != nil {
		return err
	}

	all, err := tierbackup.List(ctx, from)
	switch {
	case err != nil:
		return err
	case c.JSON:
		return printJSON(s.out, append([]tierbackup.Entry{}, all...))
	case len(all) == 0:
		_, err = fmt.Fprintln(s.out, printable(from.String()), "holds no finished backup")
		return err
	}

	var rows [][]string
	var warnings []string
	for _, e := range all {
		by := "tier"
		taken, size := e.Taken, bytesCell(e.Bytes)
		if e.ByHand {
			by = "hand"
		}
		if e.Problem != "" {
			taken, size = "damaged", "-"
			warnings = append(warnings, e.Problem)
		}
		rows = append(rows, []string{cell(e.Name), by, cell(taken), size})
	}
	defer printWarnings(s.err, warnings)
	return printTable(s.out, []string{"NAME", "BY", "TAKEN", "BYTES"}, rows)
}
