package main

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"sekali/internal/blob"
	"sekali/internal/blob/bucket"
	"sekali/internal/clock"
	"sekali/internal/tier/tierbackup"
	"sekali/internal/vfs"
)

// restoreCmd makes a data directory of a backup.
type restoreCmd struct {
	Backup string `arg:"" name:"backup" help:"What sekali backup has written, or the URL of a tier's bucket."`
	Dir    string `arg:"" name:"dir" help:"The new data directory: missing or empty."`

	Name       string      `name:"backup" placeholder:"NAME" help:"This backup of the tier's bucket, not the newest."`
	AcceptLoss bool        `name:"accept-data-loss" help:"Although the bucket lacks old records that the backup names."`
	Bucket     bucketFlags `embed:""`
}

// Run verifies the backup and writes the directory.
func (c *restoreCmd) Run(s streams) error {
	if err := requireLocal(c.Dir); err != nil {
		return err
	}
	ctx, stop := interruptible()
	defer stop()
	bar := newMeter(s.err, "restoring")
	o := tierbackup.Options{FS: vfs.OS(), Dir: c.Dir, Now: clock.Real().Wall(), AcceptLoss: c.AcceptLoss,
		Begin: bar.begin, Count: bar.add}
	if err := c.locate(ctx, &o); err != nil {
		return err
	}
	done, err := tierbackup.Restore(ctx, o)
	bar.end()
	if err != nil {
		return err
	}
	for _, lost := range done.Lost {
		fmt.Fprintln(s.err, "lost:", lost)
	}
	fmt.Fprintf(s.out, "%s holds what the daemon had at %s; start it by: sekali serve --data %s", c.Dir, done.Taken,
		shellQuoted(c.Dir))
	if done.Tiered {
		fmt.Fprint(s.out, c.tierFlags(done.URL), "\nIt needs the daemon's sekali.tier.url and other sekali.tier settings, "+
			"if it had any. The node only reads the bucket until it takes it over by: sekali tier claim --execute")
	}
	fmt.Fprintln(s.out)
	return nil
}

// tierFlags returns the flags by which serve reaches the bucket as this command did. url is the bucket's, if known.
// Other settings are left out, since they may hold passwords.
func (c *restoreCmd) tierFlags(url string) (flags string) {
	const setURL = "sekali.tier.url="
	if c.Bucket.Config != "" {
		flags = " --config " + shellQuoted(c.Bucket.Config)
	}
	sets := []string{"remote.log.storage.system.enable=true"}
	for _, set := range c.Bucket.Set {
		if strings.HasPrefix(set, "sekali.tier.") && (url == "" || !strings.HasPrefix(set, setURL)) {
			sets = append(sets, shellQuoted(set))
		}
	}
	if url != "" {
		sets = append(sets, shellQuoted(setURL+url))
	}
	return flags + " --set " + strings.Join(sets, " --set ")
}

// locate finds the backup, and the bucket of its tiered topics.
func (c *restoreCmd) locate(ctx context.Context, o *tierbackup.Options) error {
	dir, err := filepath.Abs(c.Backup)
	var from blob.Store = blob.NewDir(o.FS, dir)
	if o.VerifyFirst = !bucket.IsURL(c.Backup); !o.VerifyFirst {
		from, err = c.Bucket.open(c.Backup)
	}
	if err != nil {
		return err
	}
	o.From, err = tierbackup.Find(ctx, from, c.Name)
	o.OpenTier = func() (blob.Store, error) { return c.Bucket.open("") }
	return err
}
